// Writes and reads streams of steps.
#pragma once

#include "tools/cairn/transfer/resume_point.h"
#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

// Writes all of the bytes.
using ByteSink = std::function<Task<Result<void>>(std::string_view)>;
// Returns the next bytes, or an empty string at the end.
using ByteSource = std::function<Task<Result<std::string>>()>;

ByteSink standardOutput(Reactor& reactor);
// If standard output is a file or a disk, makes it durable and reports late write errors.
Task<Result<void>> syncStandardOutput(Reactor& reactor);
ByteSource standardInput(Reactor& reactor);

// Parses the value of --bwlimit.
Result<uint64_t> parseRate(const std::string& text);
// Passes at most `rateBytesPerSec` on to `sink`; 0 is no limit. Calls must not overlap.
ByteSink paced(Reactor& reactor, uint64_t rateBytesPerSec, ByteSink sink);

class StreamOutput {
 public:
  StreamOutput(Reactor& reactor, ByteSink sink) : sink_(std::move(sink)), writing_(reactor) {}
  // A StepSink. It buffers small steps; kEnd flushes the buffer.
  Task<Result<void>> put(Step step);

 private:
  ByteSink sink_;
  AsyncMutex writing_;
  // The header steps. They are encoded only when the first other step arrives, because the stream's
  // format version depends on whether that step declares flags.
  std::vector<Step> header_;
  std::optional<StreamEncoder> encoder_;
  std::string buffer_;
};

class StreamInput {
 public:
  StreamInput(Site& site, ByteSource source) : site_(site), source_(std::move(source)) {}
  StreamInput(Site& site, OpenFile file) : site_(site), file_(std::move(file)) {}

  // Reads the first steps, and sets `snapshot`, `base` and `resumed`. Call this first.
  Task<Result<void>> start();
  // Passes the remaining steps to `sink`, except kEnd. Fails if the stream is damaged or cut off.
  Task<Result<void>> drain(StepSink sink);
  // Like drain(), but drops the steps.
  Task<Result<void>> verify();
  [[nodiscard]] uint64_t bytesRead() const { return offset_; }

  Step snapshot;
  std::optional<Step> base;  // the snapshot that the changes start from; unset in a full stream
  std::optional<ResumePoint> resumed;  // the stream lacks the steps before this point

 private:
  Task<Result<void>> advance();
  Task<Result<std::string>> read();

  Site& site_;
  ByteSource source_;
  OpenFile file_;
  uint64_t offset_ = 0;
  StreamDecoder decoder_;
  std::optional<Step> next_;  // unset at the end of the input
};

}  // namespace cairn::tools::transfer

// Opens and reads the stream of a mount's trace (client/fuse/trace_record.h).
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/fuse/trace_record.h"
#include "common/base/owned_fd.h"
#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn::tools::speed {

// The names are valid until the next TraceStream::receive().
struct TraceEvent : client::TraceRecord {
  std::string_view name, otherName;
};

class TraceStream {
 public:
  // Leaves no file of the mount open.
  static Result<std::unique_ptr<TraceStream>> open(const std::string& mount);
  explicit TraceStream(int pipe) : pipe_(pipe) {}

  // kSilent: `patience` has passed, or a signal has arrived. kEnded: the mount has ended.
  enum class Received : uint8_t { kData, kSilent, kEnded };
  Received receive(Duration patience);
  // The next record that has been received in full.
  std::optional<TraceEvent> next();

 private:
  const OwnedFd pipe_;
  std::string bytes_;
  size_t taken_ = 0;
};

}  // namespace cairn::tools::speed

// Reads an exact number of bytes from a Stream. The reader buffers up to 64 KiB, so one system call
// can serve several small reads. For a large read, the reader copies the buffered bytes and
// receives the rest directly into the destination. One reactor thread. The stream and the
// BufferPool must outlive the reader.
#pragma once

#include <functional>

#include "common/base/buffer.h"
#include "common/net/network.h"

namespace cairn {

class Clock;

class StreamReader {
 public:
  StreamReader(Stream& stream, BufferPool& buffers);
  // Fills all of `into`. Errors: kUnavailable if the stream ends first.
  Task<Result<void>> fill(MutBytes into);
  // The next byte, without consuming it.
  Task<Result<uint8_t>> peek();
  // Bytes received but not consumed yet.
  [[nodiscard]] Bytes staged() const { return {staging_.data() + from_, to_ - from_}; }
  // During a slow fill(), the reader calls `report` about every 250 ms, as long as bytes keep
  // arriving. `clock` must outlive the reader.
  void onSlowProgress(const Clock& clock, std::function<void()> report) {
    clock_ = &clock;
    report_ = std::move(report);
  }

 private:
  Stream& stream_;
  Buffer staging_;
  size_t from_ = 0, to_ = 0;  // unread bytes of staging_
  const Clock* clock_ = nullptr;
  std::function<void()> report_;
};

}  // namespace cairn

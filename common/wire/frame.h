// Sends and receives messages on a byte stream. Each message is one *frame*: a 16-byte preamble, a
// Cap'n Proto header and a raw payload. PROTOCOL.md describes the format.
#pragma once

#include <array>
#include <deque>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/net/stream_reader.h"
#include "common/reactor/task.h"
#include "common/wire/message.h"

namespace cairn {

inline constexpr size_t kPreambleBytes = 16;
// The server sends a response with this id to say that it is still receiving a frame from the
// client. No request has this id.
inline constexpr uint64_t kProgressId = 0;

struct FrameLimits {
  size_t maxHeaderBytes;
  size_t maxPayloadBytes;
};

// Reads frames. The payload is received straight into a page-aligned Buffer. The stream and the
// BufferPool must outlive the reader.
class FrameReader {
 public:
  FrameReader(Stream& stream, BufferPool& buffers, FrameLimits limits);
  // Errors: kUnavailable at the end of the stream; kBadMessage for a malformed or oversized frame,
  // after which the connection is unusable.
  Task<Result<InMessage>> next();
  // The next byte, without consuming it.
  Task<Result<uint8_t>> peek() { return in_.peek(); }
  // Bytes that were read from the stream but that next() has not consumed yet.
  [[nodiscard]] Bytes staged() const { return in_.staged(); }
  void setLimits(FrameLimits limits) { limits_ = limits; }
  // Calls `report` repeatedly while one frame arrives slowly. See StreamReader.
  void onSlowProgress(const Clock& clock, std::function<void()> report) {
    in_.onSlowProgress(clock, std::move(report));
  }

 private:
  StreamReader in_;
  BufferPool& buffers_;
  FrameLimits limits_;
};

// Returns kInvalid if the message exceeds `limits`. Such a message must not be sent, because the
// receiver would close the connection.
Result<void> checkFits(OutMessage& message, FrameLimits limits);

// Sends all messages in as few writes as the kernel allows. The caller must keep the messages valid
// until the call completes.
Task<Result<void>> writeFrames(Stream& stream, std::deque<OutMessage>& messages);

}  // namespace cairn

// An SSH channel, as two bounded queues between libssh and a session. One reactor thread.
#pragma once

#include <libssh/callbacks.h>

#include "common/base/buffer.h"
#include "common/reactor/sync.h"

namespace cairn::sftp {

class Channel {
 public:
  // Owns `channel`. Sets `wake`, which must outlive the object, when transfer() has work.
  Channel(Reactor& reactor, ssh_channel channel, Event& wake);
  ~Channel();

  // ---- For the session. These do not call libssh. ----
  // Fills `into`. Returns false if the input ends before that.
  Task<bool> read(MutBytes into);
  // Queues the bytes, and then waits while the queue is full.
  Task<void> write(std::string bytes);
  // Queues a line for the client's standard error, unless another one is waiting.
  void tell(const std::string& line);
  [[nodiscard]] const bool& isCut() const { return cut_; }  // also a flag for Task::unless()
  bool busy = false;        // a request is running, or a file is open
  size_t sessionBytes = 0;  // the memory of the current packet and of the open handles

  // ---- For the connection ----
  // Returns false if this object does not wrap `channel`, if it has had a session already, or if
  // the client has closed the channel.
  bool beginSession(ssh_channel channel);
  void endSession(int exitStatus);
  // Moves bytes between the queues and libssh. Returns false if the connection must end.
  bool transfer();
  // Drops the queued requests, and all further replies.
  void cut();
  // An estimate of the memory of this object, of its session, and of its part of libssh.
  [[nodiscard]] size_t memoryBytes() const;
  [[nodiscard]] bool idle() const { return !busy && out_.empty(); }
  [[nodiscard]] bool finished() const { return peerClosed_ && stage_ != kServing; }

 private:
  uint32_t receive(std::string_view bytes);
  bool send(std::string& bytes, decltype(::ssh_channel_write) writer);

  const ssh_channel channel_;
  ssh_channel_callbacks_struct callbacks_{};
  Event& wake_;
  Event changed_;
  std::string in_, out_, notice_;
  size_t consumed_ = 0;    // bytes at the front of `in_`
  uint32_t held_ = 0;      // bytes that wait in libssh, because `in_` was full
  uint32_t mostHeld_ = 0;  // libssh never shrinks its buffer
  enum : uint8_t { kNew, kServing, kEnding, kClosed } stage_ = kNew;
  int exitStatus_ = 0;
  bool inputEnded_ = false, peerClosed_ = false, cut_ = false;
  bool packetsFit_ = false;  // see guarded_write.h
};

}  // namespace cairn::sftp

#include "tools/gateway/sftp/channel.h"

#include <libssh/server.h>

#include <algorithm>
#include <bit>

#include "common/base/text.h"
#include "tools/gateway/sftp/guarded_write.h"

namespace cairn::sftp {

namespace {
constexpr size_t kInputBytes = 512 * kKiB, kOutputBytes = 128 * kKiB;
// libssh grants a window of up to 2 MiB, but also accepts data beyond it.
constexpr size_t kMostHeldBytes = 4 * kMiB;
}  // namespace

Channel::Channel(Reactor& reactor, ssh_channel channel, Event& wake)
    : channel_(channel), wake_(wake), changed_(reactor) {
  callbacks_.size = sizeof callbacks_;
  callbacks_.userdata = this;
  callbacks_.channel_data_function = [](ssh_session, ssh_channel, void* data, uint32_t length,
                                        int isStderr, void* self) {
    if (isStderr == 0)
      length = static_cast<Channel*>(self)->receive({static_cast<char*>(data), length});
    return static_cast<int>(length);
  };
  callbacks_.channel_eof_function = [](ssh_session, ssh_channel, void* self) {
    static_cast<Channel*>(self)->inputEnded_ = true;
  };
  callbacks_.channel_close_function = [](ssh_session, ssh_channel, void* self) {
    static_cast<Channel*>(self)->peerClosed_ = true;
  };
  ::ssh_set_channel_callbacks(channel_, &callbacks_);
}

Channel::~Channel() {
  ::ssh_remove_channel_callbacks(channel_, &callbacks_);
  ::ssh_channel_free(channel_);
}

// `bytes` includes those that libssh holds. While it holds bytes, the client's window shrinks.
uint32_t Channel::receive(std::string_view bytes) {
  held_ = static_cast<uint32_t>(bytes.size());
  mostHeld_ = std::max(mostHeld_, held_);
  if (in_.size() >= kInputBytes) return 0;
  in_ += bytes;
  return std::exchange(held_, 0);
}

Task<bool> Channel::read(MutBytes into) {
  while (!cut_) {
    const size_t got = in_.copy(reinterpret_cast<char*>(into.data()), into.size(), consumed_);
    consumed_ += got;
    into = into.subspan(got);
    if (into.empty()) co_return true;
    in_.clear();
    consumed_ = 0;
    if (held_ != 0)
      wake_.set();
    else if (inputEnded_ || peerClosed_)
      break;
    changed_.reset();
    co_await changed_.wait();
  }
  co_return false;
}

Task<void> Channel::write(std::string bytes) {
  out_ += bytes;
  wake_.set();
  while (out_.size() >= kOutputBytes && !cut_) {
    changed_.reset();
    co_await changed_.wait();
  }
}

void Channel::tell(const std::string& line) {
  if (notice_.empty()) notice_ = "cairn-gateway: " + printable(line) + '\n';
}

bool Channel::beginSession(ssh_channel channel) {
  if (channel != channel_ || stage_ != kNew || peerClosed_) return false;
  stage_ = kServing;
  return true;
}

void Channel::endSession(int exitStatus) {
  exitStatus_ = exitStatus;
  stage_ = kEnding;
  wake_.set();
}

void Channel::cut() {
  cut_ = true;
  changed_.set();
}

size_t Channel::memoryBytes() const {
  return in_.capacity() + out_.capacity() + std::bit_ceil(mostHeld_) + sessionBytes;
}

// libssh takes fewer bytes if the client's window is full, and none during a key exchange.
bool Channel::send(std::string& bytes, decltype(::ssh_channel_write) writer) {
  if (peerClosed_) bytes.clear();
  const auto length =
      static_cast<uint32_t>(std::min<size_t>(bytes.size(), ::ssh_channel_window_size(channel_)));
  if (length == 0 ||
      (::ssh_get_status(::ssh_channel_get_session(channel_)) & SSH_WRITE_PENDING) != 0)
    return true;
  // The guard costs time, and a channel's packet size never changes. So one long write proves it.
  const int sent = packetsFit_ ? writer(channel_, bytes.data(), length)
                               : guardedWrite(writer, channel_, {bytes.data(), length});
  if (sent >= 4096) packetsFit_ = true;
  if (sent > 0) bytes.erase(0, static_cast<size_t>(sent));
  return sent >= 0;
}

bool Channel::transfer() {
  changed_.set();
  if (held_ > kMostHeldBytes) return false;
  if (held_ != 0 && in_.empty()) {
    // All at once, because libssh 0.10 opens the whole window after any read.
    in_.resize(held_);
    if (::ssh_channel_read(channel_, in_.data(), std::exchange(held_, 0), 0) != std::ssize(in_))
      return false;
  }
  if (stage_ == kClosed) return true;
  if (!send(notice_, ::ssh_channel_write_stderr) || !send(out_, ::ssh_channel_write)) return false;
  if (stage_ == kEnding && out_.empty()) {
    stage_ = kClosed;
    if (!peerClosed_)
      ::ssh_channel_request_send_exit_status(channel_, exitStatus_);  // scp needs it
    ::ssh_channel_close(channel_);
  }
  return true;
}

}  // namespace cairn::sftp

// Sends and receives the messages of vhost-user, with their file descriptors, on a Unix socket.
// One reactor thread.
#pragma once

#include <cstring>
#include <memory>
#include <vector>

#include "common/base/owned_fd.h"
#include "common/reactor/uring_reactor.h"
#include "tools/nbd/vhost/protocol.h"

namespace cairn::nbd::vhost {

using SharedFd = std::shared_ptr<const OwnedFd>;

struct Message {
  Header header;
  std::vector<uint8_t> payload;
  std::vector<SharedFd> fds;

  // The value at `offset` of the payload. Errors: kBadMessage if the payload is too short.
  template <class T>
  [[nodiscard]] Result<T> at(size_t offset = 0) const {
    if (payload.size() < offset + sizeof(T)) return fail(Errc::kBadMessage, "it is too short");
    T value;
    std::memcpy(&value, payload.data() + offset, sizeof value);
    return value;
  }
  // Errors: kBadMessage unless the message has exactly one descriptor.
  [[nodiscard]] Result<SharedFd> onlyFd() const;
};

template <class T>
Bytes bytesOf(const T& value) {
  return {reinterpret_cast<const uint8_t*>(&value), sizeof value};
}

// Waits for the next message. Errors: kUnavailable if the connection has ended; kBadMessage.
Task<Result<Message>> receiveMessage(UringReactor& reactor, int socket);
// Attaches `fd` unless it is negative. Never waits: fails if the peer has stopped reading.
Result<void> sendMessage(int socket, uint32_t request, uint32_t flags, Bytes payload, int fd = -1);

}  // namespace cairn::nbd::vhost

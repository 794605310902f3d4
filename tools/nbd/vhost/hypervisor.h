// The connection of one hypervisor. Its messages share the guest's memory with a Disk, and start
// and stop the queues; the requests themselves do not pass the socket. One reactor thread.
#pragma once

#include <map>

#include "common/net/network.h"
#include "tools/nbd/vhost/disk.h"

namespace cairn::nbd::vhost {

class Hypervisor {
 public:
  // `stream` must be a Unix socket of UringNetwork. The references must outlive this object.
  Hypervisor(Env& env, Stream& stream, Disk& disk);
  Hypervisor(const Hypervisor&) = delete;
  Hypervisor& operator=(const Hypervisor&) = delete;

  // Answers messages until the connection ends, and then ends the Disk.
  Task<void> run();
  void shutdown();
  // True if the peer has left. The server may then replace it with a new connection.
  [[nodiscard]] bool gone() const { return disk_.ended() || stream_.peerGone(); }

 private:
  // The reply to a message that has one of its own.
  struct Reply {
    std::vector<uint8_t> payload;
    SharedFd fd;
  };
  template <class T>
  static Reply replyWith(const T& value, SharedFd fd = nullptr);

  Task<void> awaitHangUp();
  Task<Result<void>> answerAll();
  Task<Result<Reply>> answer(const Message& message);
  Result<Reply> answerAtOnce(const Message& message);
  Task<Result<Reply>> getConfig(const Message& message);
  Result<void> setMemory(const Message& message);
  Result<void> setLog(const Message& message);
  Result<void> setQueueState(const Message& message);
  Result<void> setQueueAddresses(const Message& message);
  Result<void> setQueueEvent(const Message& message);
  Result<void> setRecords(const Message& message);

  Env& env_;
  UringReactor& reactor_;
  Stream& stream_;
  Disk& disk_;
  uint64_t features_ = 0;
  std::map<uint32_t, QueueLayout> layouts_;
  SharedFd backChannel_;  // for messages to the hypervisor
};

}  // namespace cairn::nbd::vhost

// One connection of a host, which carries one queue of commands and their replies. The connection
// first names its queue, and proves a secret if the subsystem has secrets. Queue 0, the *admin
// queue*, creates a controller. *I/O queues* join that controller, and their commands run
// concurrently. One reactor thread. The references must outlive run().
#pragma once

#include <memory>
#include <optional>

#include "tools/nbd/deadline.h"
#include "tools/nbd/nvme/authentication.h"
#include "tools/nbd/nvme/subsystem.h"

namespace cairn::nbd::nvme {

class QueuePair {
 public:
  // `tls` is null, or the same object as `stream` before its handshake.
  QueuePair(Subsystem& subsystem, Stream& stream, tls::ServerStream* tls);

  // Serves until the connection ends. Then waits for the commands that it has started; an admin
  // queue waits for its I/O queues too.
  Task<void> run();
  // Commands that have not started are dropped. An admin queue takes its I/O queues along.
  void close();
  [[nodiscard]] bool closed() const { return link_.closed(); }

  // Null before the Connect command.
  [[nodiscard]] const std::shared_ptr<Controller>& controller() const { return controller_; }
  [[nodiscard]] std::string peer() const { return stream_.peer(); }
  // True once the connection has proved its right to the disk.
  [[nodiscard]] bool trusted() const { return trusted_; }
  // True if `other` is another connection for this host and this queue. Requires: trusted().
  [[nodiscard]] bool replaces(const QueuePair& other) const {
    return &other != this && other.trusted_ && other.id_ == id_ && other.hostNqn_ == hostNqn_;
  }
  [[nodiscard]] bool leadsHost() const { return trusted_ && id_ == 0; }
  [[nodiscard]] bool isIoQueueOf(const Controller& c) const {
    return id_ != 0 && controller_.get() == &c;
  }

 private:
  Task<Result<void>> converse();
  Task<Result<void>> startTls();
  [[nodiscard]] bool awaitsProof() const;
  Task<Result<void>> enter();
  Task<void> watchController();
  Task<void> finish(uint16_t commandId, std::optional<Answer> answer, uint64_t charge);
  Task<void> transfer(Capsule capsule);
  Task<Answer> runOnDisk(Capsule& capsule);
  std::optional<Answer> answerAtOnce(const Capsule& capsule);
  Answer refuse(std::string why, uint32_t field);
  Answer connect(const Capsule& capsule);
  std::optional<Answer> authenticate(const Capsule& capsule);

  Subsystem& subsystem_;
  Env& env_;
  Stream& stream_;
  tls::ServerStream* const tls_;
  Link link_;
  Lobby::Guest guest_;
  Deadline deadline_;
  std::shared_ptr<Controller> controller_;
  std::string hostNqn_;
  uint16_t id_ = 0;
  std::optional<Authentication> authentication_;
  std::string refusal_;  // if not empty, the connection ends after the current reply
  bool trusted_ = false;
  size_t running_ = 0;  // commands of an I/O queue that have no reply yet
  TaskScope scope_;
};

}  // namespace cairn::nbd::nvme

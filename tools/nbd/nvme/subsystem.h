// Serves an attached volume to NVMe hosts, for one session with the MDS. It owns the hosts'
// controllers, and keeps a host's old commands from running after its new ones (README.md).
// One reactor thread. The references must outlive run().
#pragma once

#include <array>
#include <list>
#include <memory>

#include "common/metrics/metrics.h"
#include "common/net/lobby.h"
#include "common/reactor/pulse.h"
#include "tools/nbd/nvme/access.h"
#include "tools/nbd/nvme/block_command.h"
#include "tools/nbd/nvme/controller.h"
#include "tools/nbd/nvme/link.h"
#include "tools/nbd/refusal_log.h"
#include "tools/nbd/volume.h"

namespace cairn::nbd::nvme {

class QueuePair;

class Subsystem {
 public:
  Subsystem(Env& env, Volume& volume, const std::string& name, bool readOnly, Access& access);

  // Watches the volume's size. Returns after close(), when all calls of serve() have returned.
  Task<void> run();
  // Serves one connection until it has ended, and none of its commands runs.
  Task<void> serve(std::unique_ptr<Stream> stream);
  // Closes all connections. Running commands get no reply, so the hosts send them again.
  void close();

 private:
  friend class QueuePair;
  std::shared_ptr<Controller> newController(Controller::Origin origin);
  [[nodiscard]] std::shared_ptr<Controller> controller(uint16_t id) const;
  Task<Result<void>> admit(QueuePair& newcomer);
  void closeIoQueues(const Controller& controller);
  Task<void> retire(QueuePair& admin);
  Task<Result<void>> readSize();
  Task<Answer> perform(const BlockCommand& command, Buffer data, const Controller& controller,
                       const Link& link);
  Task<Result<void>> change(const BlockCommand& command, Buffer data, const Link& link);

  Env& env_;
  Volume& volume_;
  Access& access_;
  Namespace disk_;
  std::array<OpMetrics*, 5> ops_;  // by BlockCommand::Kind
  std::list<QueuePair*> queues_;
  Pulse news_;  // a queue was closed, or has left
  Event closed_;
  Lobby lobby_;
  RefusalLog refusals_;
  uint16_t lastId_ = 0;  // of a controller
};

}  // namespace cairn::nbd::nvme

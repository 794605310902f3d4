// Serves one volume to the clients of a listening socket: NBD clients, NVMe hosts, or one
// hypervisor that speaks vhost-user. The server first *attaches* the volume: it opens and locks the
// volume's file. If the session with the MDS is lost, the server closes the connections of NBD and
// NVMe, and attaches the volume again in a new session. Meanwhile new NBD clients, and the requests
// of a hypervisor's guest, wait. NVMe hosts are turned away, and try again.
// One reactor thread. All references passed to the server must outlive it.
#pragma once

#include <functional>
#include <list>
#include <memory>

#include "common/reactor/pulse.h"
#include "tools/nbd/connection.h"
#include "tools/nbd/nvme/access.h"

namespace cairn::nbd {

namespace vhost {
class Disk;
class Hypervisor;
}  // namespace vhost

namespace nvme {
class Subsystem;
}

enum class Protocol : uint8_t { kNbd, kVhostUser, kNvme };

class Server {
 public:
  // `name`: the name of the export. With `tls`, every client must use TLS; it needs kNbd.
  // `hosts` is for kNvme.
  Server(Env& env, VolumeOptions options, std::string name, Listener& listener, Protocol protocol,
         std::optional<tls::Acceptor> tls, nvme::Access hosts, Event& stopping);
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // Serves until `stopping` is set, then ends the requests in progress. Calls `onReady` when the
  // volume is first attached. Fails if the first attach fails, or if a later attach fails with an
  // error that waiting cannot cure. Always sets `stopping` before it returns.
  Task<Result<void>> run(std::function<void()> onReady);
  // Fails unless the volume is attached and the MDS answers.
  [[nodiscard]] Result<void> health() const;

 private:
  Task<void> awaitStop();
  Task<Result<void>> serveVolume();
  Task<void> acceptClients();
  Task<void> admit(std::unique_ptr<Stream> stream);
  Task<void> serve(Stream& stream, const Secured* secured);
  Task<void> awaitFirstMessage(Stream& stream);
  Task<void> serveHypervisor(Stream& stream);
  Task<void> lendVolume(vhost::Disk& disk);
  Task<void> runSubsystem();
  Task<void> awaitNone(Event& none);
  Task<void> endGone(const Connection& newcomer);

  Env& env_;
  VolumeOptions options_;
  const std::string name_;
  Listener& listener_;
  const Protocol protocol_;
  std::optional<Gate> gate_;
  nvme::Access hosts_;
  Event& stopping_;
  Event opening_;  // the volume was attached for the first time, or the server stops
  std::unique_ptr<Volume> volume_;
  bool attached_ = false;  // true while the volume is attached; only then do requests run
  std::list<Connection*> clients_;
  size_t streams_ = 0;
  std::list<Stream*> silent_;  // clients of vhost-user that have sent nothing yet
  vhost::Hypervisor* hypervisor_ = nullptr;
  vhost::Disk* borrower_ = nullptr;  // the hypervisor's disk, while it uses the volume
  std::shared_ptr<nvme::Subsystem> subsystem_;  // while it uses the volume
  Pulse news_;                       // signals a change of the fields above, or of `stopping`
  uint64_t arrivals_ = 0;            // how many clients have completed the negotiation so far
  TaskScope scope_;
};

}  // namespace cairn::nbd

// Serves SFTP on a directory of the filesystem. One reactor thread, which must be a UringReactor.
// Call close() before the object is destroyed.
#pragma once

#include <set>

#include "common/net/lobby.h"
#include "tools/gateway/request_record.h"
#include "tools/gateway/sftp/buffer_budget.h"
#include "tools/gateway/sftp/host_keys.h"
#include "tools/gateway/share/tree.h"

namespace cairn::sftp {

inline constexpr share::Protocol kProtocol{"sftp", "cairn-sftp(7)",
                                           "the previous SFTP users stay in use", /*ssh=*/true};

struct Options {
  std::string root;  // the directory's path in the filesystem
  Endpoint at;
  HostKeys hostKeys;
  Duration signInTime{};
  uint64_t bufferBytes = 4 * kGiB;  // for all connections together
};

// Gets each entry for the access log and the usage metrics.
using Observer = std::function<void(const gateway::RequestOrigin&, const gateway::RequestRecord&)>;

class Connection;

class Server {
 public:
  // `env` and `fs` must outlive the server.
  Server(Env& env, client::Filesystem& fs, Options options, share::Users users, Observer observer);

  // Looks the directory up, and starts to listen. Errors: kBusy if the port is in use.
  Task<Result<void>> start();
  [[nodiscard]] uint16_t port() const { return listener_->port(); }
  Result<void> health() { return users_.health(); }
  // Closes the port, and each connection once it is idle. Returns how many are left at `deadline`.
  Task<size_t> drain(TimePoint deadline);
  // Closes all connections, and stores the data of their open files.
  Task<void> close();

 private:
  friend class Connection;
  void closePort();
  Task<void> acceptLoop();
  Task<void> serve(std::unique_ptr<Stream> stream);

  Env& env_;
  client::Filesystem& fs_;
  const Options options_;
  share::Users users_;
  const Observer observer_;
  uint64_t& refused_;  // a metric
  std::unique_ptr<Listener> listener_;
  Lobby lobby_;
  BufferBudget buffers_{options_.bufferBytes};
  std::set<Connection*> connections_;
  std::multiset<std::string> signedIn_;  // the user of each connection that has one
  Event portClosed_;
  Event drained_;  // the port is closed, and the last connection has ended
  TaskScope tasks_;
};

}  // namespace cairn::sftp

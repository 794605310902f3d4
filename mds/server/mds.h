// A complete metadata server: database, log and service. cairn-mds runs one per process; the
// simulator runs one on a node.
//
//   auto mds = co_await Mds::start(env, options);   // recovered and serving
//   ...
//   co_await mds->stop();
//
// One reactor thread.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/base/env.h"
#include "common/wire/rpc.h"
#include "mds/log/command_log.h"
#include "mds/server/server.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

struct MdsOptions {
  std::string directory;  // holds `meta/` (LevelDB) and the file `log`
  Uuid cluster;           // the cluster that the directory belongs to
  bool create = false;    // create missing files
  uint64_t logBytes = 256 * kMiB;
  uint64_t cacheBytes = 256 * kMiB;
  Endpoint listen;
  // Enough connections for all sessions, plus OSDs and tools.
  RpcLimits limits{.maxConnections = Sessions::kMaxSessions + 8192};
  ServerOptions server;  // Mds itself sets `cluster`, `directory`, `advertise` and `onFatal`
  // Given the port on which the server listens, returns the address to advertise. If this function
  // is not set, the server advertises the host of `listen` with that port.
  std::function<Result<Endpoint>(uint16_t port)> addr;
  // Optional; meant for use with `create`. start() calls this function after creating or opening
  // the database and the log, and before the server listens.
  std::function<Result<void>()> onMade;
};

class Mds {
 public:
  // Opens or creates the database and the log, replays the log, and then listens for requests. A
  // failure leaves nothing running. `env` must outlive the server.
  static Task<Result<std::unique_ptr<Mds>>> start(Env& env, MdsOptions options);
  ~Mds();  // requires: stop() has completed
  Mds(const Mds&) = delete;
  Mds& operator=(const Mds&) = delete;

  // Refuses new requests, ends the running requests, and closes the log. Call stop() only once. The
  // destructor closes the database.
  Task<void> stop();

  // Set when the log or the database has failed; the metadata then cannot be changed any more.
  // failure() gives the reason.
  [[nodiscard]] Event& failed() { return failed_; }
  [[nodiscard]] const Error& failure() const { return failure_; }
  // For /healthz.
  [[nodiscard]] Result<void> health() const;

  [[nodiscard]] uint16_t port() const { return rpc_.port(); }
  [[nodiscard]] const std::string& address() const { return address_; }
  [[nodiscard]] StateMachine& state() { return *state_; }
  [[nodiscard]] const Server& server() const { return server_; }

 private:
  Mds(Env& env, MdsOptions options, std::unique_ptr<StateMachine> state);
  Task<Result<void>> bringUp();
  ServerOptions serverOptions();

  Env& env_;
  const MdsOptions options_;
  std::unique_ptr<StateMachine> state_;
  Event failed_;
  Error failure_;
  Server server_;
  std::unique_ptr<CommandLog> log_;
  RpcServer rpc_;
  std::string address_;
};

}  // namespace cairn::mds

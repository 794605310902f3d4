// cairn-nbd: serves one file of the cluster as a block device. See cairn-nbd(8).
#include <CLI/CLI.hpp>
#include <cstdio>
#include <fstream>

#include "common/daemon/daemon.h"
#include "common/logging/log.h"
#include "tools/nbd/credentials.h"
#include "tools/nbd/listen.h"
#include "tools/nbd/server.h"
#include "tools/nbd/uri.h"

namespace cairn::nbd {
namespace {

// This exit status tells the service manager not to restart the daemon.
constexpr int kMustNotResume = 3;

std::string machineId(const Config& config) {
  std::string id = config.text("nbd.machine");
  if (id.empty()) std::ifstream("/etc/machine-id") >> id;
  return id.empty() ? Daemon::hostName() : id;
}

Result<VolumeOptions> volumeOptions(const Config& config) {
  TRY(config.require("nbd.file"));
  VolumeOptions o;
  auto mds = parseEndpoints(config.text("nbd.mds"));
  TRY(mds);
  o.filesystem.mds = *mds;
  o.filesystem.cacheBytes = config.bytes("nbd.cache_bytes");
  o.filesystem.readaheadBytes = config.bytes("nbd.readahead_bytes");
  o.filesystem.limits = {config.bytes("nbd.read_limit"), config.bytes("nbd.write_limit"),
                         static_cast<uint64_t>(config.integer("nbd.iops_limit"))};
  auto near = client::parseLocation(config.text("nbd.read_near"), Daemon::hostName());
  TRY(near);
  o.filesystem.readNear = *near;
  o.filesystem.access.when = client::AccessPolicy::When::kNever;
  o.file = config.text("nbd.file");
  o.host = Daemon::hostName();
  o.readOnly = config.boolean("nbd.read_only");
  o.shared = config.boolean("nbd.shared");
  o.machine = machineId(config);
  if (o.machine.contains(' '))
    return fail(Errc::kInvalid, "nbd.machine = " + o.machine + ": the id must not contain spaces");
  return o;
}

Result<Protocol> protocolOf(const Config& config, const Door& door, bool tls) {
  if (config.text("nbd.protocol") == "nbd") return Protocol::kNbd;
  if (tls || door.address())
    return fail(Errc::kInvalid,
                "nbd.protocol = vhost-user: it shares memory, so it needs a Unix socket without "
                "TLS; set nbd.socket, and neither nbd.listen nor nbd.tls_psk or "
                "nbd.tls_certificates");
  return Protocol::kVhostUser;
}

Task<Result<int>> serve(Daemon& daemon, bool takeOver) {
  const Config& config = daemon.config();
  auto options = volumeOptions(config);
  CO_TRY(options);
  options->takeOver = takeOver;
  auto tls = loadCredentials(config.text("nbd.tls_psk"), config.text("nbd.tls_certificates"));
  CO_TRY(tls);
  // runDaemon() makes the real network.
  auto door =
      Door::open(static_cast<UringNetwork&>(daemon.env().network), config, tls->has_value());
  CO_TRY(door);
  const auto protocol = protocolOf(config, **door, tls->has_value());
  CO_TRY(protocol);
  // Only an inherited socket gets here. Its unit may limit the peers, which this daemon cannot see.
  if (!*tls && (*door)->reachable())
    daemon.env().log.warning("every machine that reaches the socket can read and write the volume",
                             {{"address", (*door)->address()->text()},
                              {"remedy", "set nbd.tls_psk or nbd.tls_certificates"}});
  const std::string& file = options->file;
  const std::string name =
      config.isSet("nbd.name") ? config.text("nbd.name") : file.substr(file.rfind('/') + 1);
  if (*tls && (*door)->address()) options->uri = tlsUri(*(*door)->address(), name);
  Server server(daemon.env(), *options, name, (*door)->listener(), *protocol, std::move(*tls),
                daemon.stopping());
  daemon.setHealth([&server] { return server.health(); });
  Result<void> shown;
  auto served = co_await server.run([&] {
    shown = (*door)->show();
    if (shown)
      daemon.ready((*door)->name());
    else
      daemon.stopping().set();
  });
  daemon.setHealth({});
  CO_TRY(shown);
  if (!served && served.error().code == Errc::kStale) {
    std::fprintf(stderr, "cairn-nbd: %s\n", served.error().message.c_str());
    co_return kMustNotResume;
  }
  CO_TRY(served);
  co_return 0;
}

}  // namespace
}  // namespace cairn::nbd

int main(int argc, char** argv) {
  using namespace cairn;
  DaemonSpec spec;
  spec.program = "cairn-nbd";
  spec.description =
      "Serves one file of a Cairn cluster as a block device, over NBD or vhost-user.";
  spec.section = "nbd";
  spec.settings = nbdSettings();
  bool takeOver = false;
  spec.addOptions = [&takeOver](CLI::App& app) {
    app.add_flag(
        "--take-over", takeOver,
        "Attach the volume even if another machine has written to it since this one had it");
  };
  return runDaemon(argc, argv, spec,
                   [&takeOver](Daemon& daemon) { return nbd::serve(daemon, takeOver); });
}

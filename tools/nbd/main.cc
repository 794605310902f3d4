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

Result<Protocol> protocolOf(const Config& config) {
  const std::string& name = config.text("nbd.protocol");
  const auto given = [&](std::string_view key) { return !config.text(key).empty(); };
  if (name != "nvme-tcp" && (given("nbd.nvme_secrets") || given("nbd.nvme_networks")))
    return fail(Errc::kInvalid,
                "nbd.nvme_secrets and nbd.nvme_networks do not apply to nbd.protocol = " + name +
                    "; remove them, or set nbd.protocol = nvme-tcp");
  if (name == "vhost-user" && (given("nbd.tls_psk") || given("nbd.tls_certificates")))
    return fail(Errc::kInvalid,
                "nbd.protocol = vhost-user: it works only without TLS; remove nbd.tls_psk and "
                "nbd.tls_certificates");
  if (name == "nbd") return Protocol::kNbd;
  if (name == "vhost-user") return Protocol::kVhostUser;
  if (given("nbd.tls_certificates"))
    return fail(Errc::kInvalid,
                "nbd.protocol = nvme-tcp: NVMe has no certificates; set nbd.tls_psk instead of "
                "nbd.tls_certificates");
  if (config.boolean("nbd.shared"))
    return fail(
        Errc::kInvalid,
        "nbd.protocol = nvme-tcp: hosts would take several daemons for paths to one disk, but "
        "daemons keep no order among them; remove nbd.shared, and connect all hosts to one daemon");
  return Protocol::kNvme;
}

// Says that every client is admitted, and how to change that. Empty if clients are checked.
std::string unguarded(Protocol protocol, bool tls, const nvme::Access& hosts) {
  if (tls || !hosts.open()) return "";
  if (protocol == Protocol::kNvme)
    return "every NVMe host would be admitted; set nbd.tls_psk, nbd.nvme_secrets or "
           "nbd.nvme_networks (cairn volume export: --tls-psk, --secrets or --from)";
  return "NBD without TLS has no access control; set nbd.tls_psk or nbd.tls_certificates (cairn "
         "volume export: --tls-psk or --tls-certificates)";
}

Result<void> checkDoor(Protocol protocol, const Door& door) {
  if (protocol == Protocol::kVhostUser && door.address())
    return fail(Errc::kInvalid,
                "nbd.protocol = vhost-user: it shares memory, so it needs a Unix socket; set "
                "nbd.socket instead of nbd.listen");
  if (protocol == Protocol::kNvme && !door.address())
    return fail(Errc::kInvalid,
                "nbd.protocol = nvme-tcp: it needs a TCP port; set nbd.listen, or ListenStream in "
                "the socket's unit");
  return {};
}

Task<Result<int>> serve(Daemon& daemon, bool takeOver) {
  const Config& config = daemon.config();
  auto options = volumeOptions(config);
  CO_TRY(options);
  options->takeOver = takeOver;
  const auto protocol = protocolOf(config);
  CO_TRY(protocol);
  const bool isNvme = *protocol == Protocol::kNvme;
  const std::string& keys = config.text("nbd.tls_psk");
  auto tls = loadCredentials(isNvme ? "" : keys, config.text("nbd.tls_certificates"));
  CO_TRY(tls);
  auto hosts = nvme::Access::make(isNvme ? keys : "", config.text("nbd.nvme_secrets"),
                                  config.text("nbd.nvme_networks"));
  CO_TRY(hosts);
  const std::string risk = unguarded(*protocol, tls->has_value(), *hosts);
  // runDaemon() makes the real network.
  auto door = Door::open(static_cast<UringNetwork&>(daemon.env().network), config, risk);
  CO_TRY(door);
  CO_TRY(checkDoor(*protocol, **door));
  // Only an inherited socket gets here. Its unit may limit the peers, which this daemon cannot see.
  if (!risk.empty() && (*door)->reachable())
    daemon.env().log.warning("every machine that reaches the socket can read and write the volume",
                             {{"address", (*door)->address()->text()}, {"remedy", risk}});
  const std::string& file = options->file;
  const std::string name =
      config.isSet("nbd.name") ? config.text("nbd.name") : file.substr(file.rfind('/') + 1);
  if (*tls && (*door)->address()) options->uri = tlsUri(*(*door)->address(), name);
  if (isNvme) options->uri = nvmeUri(*(*door)->address());
  Server server(daemon.env(), *options, name, (*door)->listener(), *protocol, std::move(*tls),
                std::move(*hosts), daemon.stopping());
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
    std::fprintf(stderr, "cairn-nbd: %s%s\n", served.error().message.c_str(),
                 isNvme ? ". With NVMe, the guests are the hosts that wait "
                          "to reconnect: run nvme disconnect there first"
                        : "");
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
      "Serves one file of a Cairn cluster as a block device, over NBD, vhost-user or NVMe/TCP.";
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

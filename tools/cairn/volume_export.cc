// `cairn volume export` and `unexport`: one cairn-nbd process per volume attached to this machine.
//
//   BASE/nbd/NAME.conf      its settings, cairn.conf(5), for as long as it is exported
//   BASE/run/nbd-NAME.*     process id; the socket, unless --socket names another place
//   BASE/log/nbd-NAME.log
// BASE is the directory of an embedded cluster. For all other clusters it is machineBase().
#include <fcntl.h>
#include <grp.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cctype>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <nlohmann/json.hpp>

#include "client/fuse/mount_table.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "common/crc/crc32c.h"
#include "common/wire/cluster_key.h"
#include "tools/cairn/embedded_metrics.h"
#include "tools/cairn/embedded_ports.h"
#include "tools/cairn/limit.h"
#include "tools/cairn/stop_signals.h"
#include "tools/cairn/volume.h"
#include "tools/nbd/credentials.h"
#include "tools/nbd/nvme/access.h"

namespace cairn::tools::volume {

namespace {

constexpr int kAttachSec = 60;  // the session of a dead owner must expire first
constexpr int kDetachSec = 60;
constexpr int kUndoSec = 10;  // after a stop signal

struct ExportCommand {
  Target target;
  std::string what, socket, group, listen, tlsPsk, tlsCertificates, secrets, from, metrics;
  bool readOnly = false, shared = false, vhost = false, nvme = false, takeOver = false;
  LimitFlags limits;
};

// An exported file and its cluster.
struct Exported {
  std::string name, file, base, mds, key;
  [[nodiscard]] std::string config() const { return base + "/nbd/" + name + ".conf"; }
  [[nodiscard]] std::string processName() const { return "nbd-" + name; }
  [[nodiscard]] DaemonProcess process() const { return {Embedded::make(base), processName()}; }
};

// The path within the cluster of a file on a mount, and the servers of that mount.
struct OnMount {
  std::string file, servers;
};
Result<OnMount> onMount(const std::string& path) {
  // The file need not exist: it may have been removed since it was exported.
  std::error_code ec;
  const std::string full =
      std::filesystem::weakly_canonical(std::filesystem::absolute(path, ec), ec).string();
  if (ec) return fail(errnoError(ec.value(), quotedName(path)));
  client::MountLine best;
  for (client::MountLine& m : client::mountTable())
    if (full.starts_with(m.directory == "/" ? "/" : m.directory + "/") &&
        m.directory.size() >= best.directory.size())
      best = std::move(m);
  if (!best.isCairn())
    return fail(Errc::kInvalid, quotedName(path) + " is not on a mounted Cairn filesystem");
  if (!best.subdirectory.empty())
    return fail(
        Errc::kCrossDevice,
        quotedName(path) +
            " is on a mount of a subdirectory; give its path within the cluster, and --cluster");
  std::string file = full.substr(best.directory == "/" ? 0 : best.directory.size());
  if (best.root != "/") file = best.root + file;
  if (file.empty())
    return fail(Errc::kIsDirectory,
                quotedName(path) + ": a directory cannot be exported; name a file");
  return OnMount{file, best.source};
}

// An export name for a path in the cluster. Of a long path it keeps the end.
std::string nameFor(std::string file) {
  constexpr size_t kLongest = 64;
  const auto isAlnum = [](char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0; };
  if (file.size() > kLongest) file.erase(0, file.size() - kLongest);
  file.erase(file.begin(), std::ranges::find_if(file, isAlnum));
  for (char& c : file)
    if (!isAlnum(c) && c != '.' && c != '_') c = '-';
  return file.empty() ? "file" : file;
}

// Accepts a volume's name, or the path of any other file on a mount or in the named cluster.
Result<Exported> locate(const ExportCommand& o) {
  Exported e;
  const bool named = !o.target.data.empty() || !o.target.cluster.empty();
  if (o.what.contains('/')) {
    auto on = onMount(o.what);
    const bool onCairn = on || on.error().code == Errc::kCrossDevice;
    if (onCairn && confinedKeyIn(o.target.keyFile()))
      return fail(
          Errc::kInvalid,
          quotedName(o.what) +
              ": with a confined key, give the path from the key's directory, and --cluster");
    if (!on && (!named || onCairn)) return fail(on.error());
    e.file = on ? on->file : o.what;
    if (on) e.mds = on->servers;
    e.name = nameFor(e.file);
  } else {
    e.name = o.what;
    e.file = "/" + std::string(kDirectory) + "/" + o.what;
  }
  TRY(checkName(e.name));
  if (named || e.mds.empty()) {
    auto endpoints = o.target.endpoints();
    TRY(endpoints);
    e.mds = endpointsText(*endpoints);
  }
  e.base = machineBase();
  e.key = o.target.keyFile();
  if (const std::string data = o.target.embedded(); !data.empty())
    if (auto embedded = Embedded::load(normalPath(data));
        embedded && (endpointsText(embedded->mdsEndpoints()) + ",").starts_with(e.mds + ",")) {
      e.base = embedded->directory;
      if (o.target.key.empty()) e.key = embedded->keyFile();
    }
  return e;
}

// Sets only `name` and `base`.
std::vector<Exported> exportsIn(const std::string& base) {
  std::vector<Exported> out;
  std::error_code ec;
  for (const auto& entry : std::filesystem::directory_iterator(base + "/nbd", ec))
    if (entry.path().extension() == ".conf") {
      Exported e;
      e.name = entry.path().stem().string();
      e.base = base;
      out.push_back(std::move(e));
    }
  return out;
}

// Several files can have one export name: volumes of two clusters or realms, or /a/b-c and /a-b/c.
Result<void> checkSameFile(const Exported& e, const Config& stored) {
  const std::string &file = stored.text("nbd.file"), &mds = stored.text("nbd.mds");
  // The list of addresses grows with the group of metadata servers.
  const auto before = parseEndpoints(mds), now = parseEndpoints(e.mds);
  const std::string& key = stored.text("nbd.key");
  if (file == e.file && confinedKeyIn(key) == confinedKeyIn(e.key) && before && now &&
      std::ranges::find_first_of(*before, *now) != before->end())
    return {};
  const bool isVolume = file == "/" + std::string(kDirectory) + "/" + e.name;
  std::string target =
      e.base == machineBase() ? " --cluster " + mds : " --data " + quotedName(e.base);
  if (confinedKeyIn(key)) target += " --key " + quotedName(key);
  return fail(Errc::kExists, e.name + ": on this machine, that name exports " + quotedName(file) +
                                 " of the cluster at " + mds +
                                 "; to end that export: cairn volume unexport " +
                                 (isVolume ? e.name : quotedName(file)) + target);
}

bool isListenedOn(const std::string& socket) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  socket.copy(address.sun_path, sizeof address.sun_path - 1);
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return false;
  const bool listens =
      ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ||
      errno == EAGAIN;
  ::close(fd);
  return listens;
}

// Clients of the other export would reconnect to the wrong file.
Result<void> checkSocketFree(const Exported& e, const std::string& socket) {
  std::error_code ec;
  const auto wanted = std::filesystem::weakly_canonical(std::filesystem::absolute(socket), ec);
  for (const Exported& other : exportsIn(e.base))
    if (auto config = Config::load(nbdSettings(), other.config());
        config && other.name != e.name && config->isSet("nbd.socket") &&
        std::filesystem::weakly_canonical(config->text("nbd.socket"), ec) == wanted && !ec)
      return fail(Errc::kBusy, quotedName(socket) + ": the export " + other.name +
                                   " uses this socket; choose another path");
  const auto own = Config::load(nbdSettings(), e.config());
  if (!(own && std::filesystem::equivalent(own->text("nbd.socket"), socket, ec)) &&
      isListenedOn(socket))
    return fail(Errc::kBusy,
                quotedName(socket) + ": another server listens there; choose another path");
  return {};
}

// A socket's path has at most 107 bytes, and cairn-nbd first binds it with ".new" appended. So a
// long name gives way to its checksum.
std::string defaultSocket(const Exported& e) {
  const std::string path = e.base + "/run/nbd-" + e.name + ".sock";
  if (path.size() + 4 < sizeof(sockaddr_un::sun_path)) return path;
  const Bytes name(reinterpret_cast<const uint8_t*>(e.name.data()), e.name.size());
  return e.base + "/run/" + std::to_string(crc32c(name)) + ".sock";
}

client::RateLimits limitsIn(const Config& stored) {
  return {stored.bytes("nbd.read_limit"), stored.bytes("nbd.write_limit"),
          static_cast<uint64_t>(stored.integer("nbd.iops_limit"))};
}

Result<void> writeConfig(const Exported& e, const ExportCommand& o,
                         const client::RateLimits& limits) {
  std::error_code ec;
  for (const char* sub : {"nbd", "run", "log"}) {
    std::filesystem::create_directories(e.base + "/" + sub, ec);
    if (ec) return fail(errnoError(ec.value(), e.base + "/" + sub));
  }
  // A JSON string is also a valid TOML string.
  auto quoted = [](const std::string& text) { return nlohmann::json(text).dump(); };
  std::string text = "[nbd]\nmds = " + quoted(e.mds) + "\nfile = " + quoted(e.file) +
                     "\nname = " + quoted(e.name) + "\n";
  if (!e.key.empty()) text += "key = " + quoted(e.key) + "\n";
  if (o.listen.empty())
    text +=
        "socket = " +
        quoted(o.socket.empty() ? defaultSocket(e) : std::filesystem::absolute(o.socket).string()) +
        "\n";
  else
    text += "listen = " + quoted(o.listen) + "\n";
  if (!o.tlsPsk.empty()) text += "tls_psk = " + quoted(normalPath(o.tlsPsk)) + "\n";
  if (!o.tlsCertificates.empty())
    text += "tls_certificates = " + quoted(normalPath(o.tlsCertificates)) + "\n";
  if (!o.group.empty()) text += "socket_group = " + quoted(o.group) + "\n";
  if (o.vhost) text += "protocol = \"vhost-user\"\n";
  if (o.nvme) text += "protocol = \"nvme-tcp\"\n";
  if (!o.secrets.empty()) text += "nvme_secrets = " + quoted(normalPath(o.secrets)) + "\n";
  if (!o.from.empty()) text += "nvme_networks = " + quoted(o.from) + "\n";
  if (!o.metrics.empty()) text += "metrics_listen = " + quoted(o.metrics) + "\n";
  if (o.readOnly) text += "read_only = true\n";
  if (o.shared) text += "shared = true\n";
  for (const auto& [key, limit] : {std::pair{"read_limit", limits.readBytesPerSec},
                                   {"write_limit", limits.writeBytesPerSec},
                                   {"iops_limit", limits.requestsPerSec}})
    if (limit != 0) text += std::string(key) + " = " + std::to_string(limit) + "\n";
  const std::string file = e.config(), fresh = file + ".new";
  {
    std::ofstream out(fresh);
    out << text << std::flush;
    if (!out) return fail(errnoError(errno, fresh));
  }
  if (::rename(fresh.c_str(), file.c_str()) != 0) return fail(errnoError(errno, quotedName(file)));
  return {};
}

// Updates the targets of an embedded cluster with `cairn up --metrics`. Returns the address that
// they list for the export, if any. A failure is only printed: a volume must work without metrics.
std::string updateTargets(const Exported& e) {
  const auto cluster = Embedded::load(e.base);
  if (!cluster) return "";
  const auto address =
      updateMetrics(*cluster).and_then([&] { return metricsListen(*cluster, e.processName()); });
  if (!address)
    std::cerr << "note: the metrics were not updated: " << address.error().message << "\n";
  return address.value_or("");
}

// Without `takeOver`, the start fails if a guest of this machine must not resume on the volume.
Result<void> startExport(const Exported& e, bool takeOver) {
  auto binary = siblingBinary("cairn-nbd");
  TRY(binary);
  std::vector<std::string> command = {*binary, "--config", e.config()};
  const std::string metrics = updateTargets(e);
  if (!metrics.empty()) command.push_back("--set=nbd.metrics_listen=" + metrics);
  if (takeOver) command.emplace_back("--take-over");
  TRY(e.process().start(command, kAttachSec));
  if (const auto cluster = Embedded::load(e.base); cluster && !metrics.empty())
    reservePorts(*cluster);
  return {};
}

// An export is `known` if it has stopped without an `unexport`. Its guest may still wait for it.
bool mayTakeOver(const ExportCommand& o, bool known) {
  return !known || o.takeOver || o.shared;
}

// Stores new settings. If the export does not start with them, its previous settings return.
Result<void> startWith(const Exported& e, const ExportCommand& o,
                       const client::RateLimits& limits) {
  const std::string file = e.config(), previous = file + ".old";
  ::unlink(previous.c_str());
  const bool known = ::link(file.c_str(), previous.c_str()) == 0;
  if (!known && errno != ENOENT) return fail(errnoError(errno, quotedName(previous)));
  auto started = writeConfig(e, o, limits);
  if (started) started = startExport(e, mayTakeOver(o, known));
  if (!started && !known) ::unlink(file.c_str());
  if (!started && known && ::rename(previous.c_str(), file.c_str()) != 0) {
    const Error stuck = errnoError(errno, "cannot restore the settings in " + quotedName(previous));
    return fail(started.error().code, started.error().message + "; " + stuck.message +
                                          "; rename that file to " + quotedName(file));
  }
  ::unlink(previous.c_str());
  if (!started) updateTargets(e);
  return started;
}

// Creates a missing file of keys or secrets. Checks the credentials before they replace an export's
// settings.
Result<void> prepareCredentials(const ExportCommand& o) {
  if (o.tlsPsk.empty() && o.tlsCertificates.empty() && !o.nvme) return {};
  auto at = parseEndpoint(o.listen);
  TRY(at);
  if (at->port == 0)
    return fail(Errc::kInvalid, "--listen " + o.listen +
                                    ": clients need a fixed port; choose one, such as " +
                                    (o.nvme ? "4420" : "10809"));
  namespace nvme = nbd::nvme;
  const auto announce = [](const Result<bool>& created, const std::string& file, const char* what) {
    if (created.value_or(false))
      std::cerr << "note: " << quotedName(file) << " was created with a new " << what
                << "; copy it to the clients\n";
    return created;
  };
  if (!o.secrets.empty())
    TRY(announce(nvme::ensureKeyFile(nvme::kChapSecrets, o.secrets), o.secrets, "secret"));
  if (!o.tlsPsk.empty())
    TRY(announce(o.nvme ? nvme::ensureKeyFile(nvme::kTlsKeys, o.tlsPsk) : nbd::ensureKeys(o.tlsPsk),
                 o.tlsPsk, "key"));
  if (o.nvme)
    TRY(nvme::Access::make(o.tlsPsk, o.secrets, o.from));
  else
    TRY(nbd::loadCredentials(o.tlsPsk, o.tlsCertificates));
  return {};
}

Result<void> exportIt(const ExportCommand& o) {
  const auto limits = o.limits.parse(0);
  TRY(limits);
  if (!o.group.empty() && ::getgrnam(o.group.c_str()) == nullptr)
    return fail(Errc::kInvalid, "--group " + quotedName(o.group) +
                                    ": there is no such group; getent group lists them");
  auto e = locate(o);
  TRY(e);
  std::error_code ec;
  std::filesystem::create_directories(e->base, ec);
  auto lock = EmbeddedLock::take(e->base);
  TRY(lock);
  const bool running = e->process().running().has_value();
  const auto stored = Config::load(nbdSettings(), e->config());
  const bool toVhost = o.vhost && !(stored && stored->text("nbd.protocol") == "vhost-user");
  const bool otherOptions = !o.socket.empty() || !o.listen.empty() || o.readOnly || toVhost;
  bool otherwise = otherOptions || o.shared;
  if (stored) {
    TRY(checkSameFile(*e, *stored));
    // The migration may have ended since, and the guest may run on the other machine.
    const bool wasShared = stored->boolean("nbd.shared");
    if (!running && !otherwise && wasShared && !stored->boolean("nbd.read_only"))
      return fail(Errc::kBusy, e->name +
                                   ": was last exported with --shared; give that option again, or "
                                   "first run: cairn volume unexport " +
                                   o.what);
    if (running && wasShared && !o.shared && !stored->boolean("nbd.read_only"))
      std::cerr
          << "note: " << e->name
          << " stays shared with other machines; to end that, unexport it and export it again\n";
    if (wasShared) otherwise = otherOptions;  // --shared alone keeps the other options
  }
  if (!o.socket.empty()) TRY(checkSocketFree(*e, o.socket));
  // These options alone must not replace the stored settings, such as read_only.
  const auto differs = [&](const std::string& given, const char* setting) {
    return !given.empty() && !(stored && stored->text(setting) == given);
  };
  const bool newDetails = differs(o.group, "nbd.socket_group") ||
                          differs(o.metrics, "nbd.metrics_listen") ||
                          (o.limits.any() && !(stored && limitsIn(*stored) == *limits));
  const bool known = ::access(e->config().c_str(), F_OK) == 0;
  if ((running && otherwise) || (known && !otherwise && newDetails))
    return fail(Errc::kBusy,
                e->name +
                    ": exported already; to change the options, first run: cairn volume unexport " +
                    o.what);
  if (!running) {
    TRY(prepareCredentials(o));
    // Ctrl-C must undo the start, because a repeat cannot tell whether a running daemon is ready.
    catchStopSignals(kUndoSec);
    // A killed export restarts with its previous settings.
    TRY(!known || otherwise ? startWith(*e, o, *limits) : startExport(*e, mayTakeOver(o, known)));
  }
  auto config = Config::load(nbdSettings(), e->config());
  TRY(config);
  return printUse(e->name, *config);
}

Result<void> unexportIt(const ExportCommand& o) {
  auto e = locate(o);
  TRY(e);
  const Error none(Errc::kNotFound, o.what +
                                        ": not exported on this machine; if the export had --data, "
                                        "give that here too. cairn volume ls shows where volumes "
                                        "are attached");
  if (::access(e->config().c_str(), F_OK) != 0) return fail(none);
  auto lock = EmbeddedLock::take(e->base);
  TRY(lock);
  const auto stored = Config::load(nbdSettings(), e->config());
  if (stored) TRY(checkSameFile(*e, *stored));
  TRY(e->process().stop(SIGTERM, kDetachSec));
  if (std::error_code ec; stored && std::filesystem::is_socket(stored->text("nbd.socket"), ec))
    ::unlink(stored->text("nbd.socket").c_str());
  if (::unlink(e->config().c_str()) != 0 && errno != ENOENT)
    return fail(errnoError(errno, e->config()));
  updateTargets(*e);
  return {};
}

}  // namespace

std::string machineBase() {
  if (::geteuid() == 0) return "/var/lib/cairn/exports";
  const char* home = std::getenv("HOME");
  return normalPath(std::string(home != nullptr ? home : "/tmp") + "/.local/state/cairn/exports");
}

std::vector<std::string> startExports(const Embedded& cluster) {
  std::vector<std::string> problems;
  for (const Exported& e : exportsIn(cluster.directory)) {
    if (e.process().running()) continue;
    std::cout << "exporting volume " << e.name << std::endl;
    if (auto started = startExport(e, false); !started)
      problems.push_back("volume " + e.name + " is not exported: " + started.error().message +
                         " (to give it up: cairn volume unexport " + e.name + " --data " +
                         quotedName(e.base) + ")");
  }
  return problems;
}

Result<void> stopExports(const Embedded& cluster) {
  for (const Exported& e : exportsIn(cluster.directory)) {
    if (e.process().running()) std::cout << "detaching volume " << e.name << std::endl;
    TRY(e.process().stop(SIGTERM, kDetachSec));
  }
  return {};
}

std::vector<std::string> exportsWithoutMetrics(const Embedded& cluster) {
  std::vector<std::string> names;
  for (const Exported& e : exportsIn(cluster.directory))
    if (const auto stored = Config::load(nbdSettings(), e.config());
        !stored || stored->text("nbd.metrics_listen").empty())
      names.push_back(e.processName());
  return names;
}

void addExportCommands(CLI::App& volume, int& exitCode) {
  auto e = std::make_shared<ExportCommand>();
  auto* c = volume.add_subcommand(
      "export",
      "Serve a volume on this machine; prints its URI or socket, and how clients attach it");
  addTargetOptions(*c, e->target);
  c->add_option("NAME", e->what, "The volume, or the path of any other file")->required();
  auto* socket =
      c->add_option("--socket", e->socket, "Unix socket for its clients")->type_name("PATH");
  auto* listen = c->add_option("--listen", e->listen,
                               "Listen on HOST:PORT instead. Without TLS, --secrets or --from: "
                               "only 127.0.0.1, open to all local users")
                     ->type_name("ADDR")
                     ->excludes(socket);
  const auto named = [](const std::string& path) {
    return path.empty() ? "the path is empty" : "";
  };
  auto* psk = c->add_option("--tls-psk", e->tlsPsk,
                            "Require TLS and a key of this file; a missing file is created")
                  ->type_name("FILE")
                  ->check(named)
                  ->needs(listen);
  auto* certificates =
      c->add_option(
           "--tls-certificates", e->tlsCertificates,
           "Require TLS and a client certificate; DIR has ca-cert.pem, server-cert.pem and "
           "server-key.pem")
          ->type_name("DIR")
          ->check(named)
          ->needs(listen)
          ->excludes(psk);
  c->add_option("--group", e->group, "Members of this group may use the socket too")
      ->type_name("NAME")
      ->excludes(listen);
  c->add_flag("--vhost", e->vhost,
              "Serve one QEMU on this machine through shared memory (vhost-user) instead of NBD")
      ->excludes(listen);
  c->add_flag("--read-only", e->readOnly, "Clients cannot change the volume");
  auto* shared = c->add_flag("--shared", e->shared,
                             "Other machines may attach the volume too, for a live migration");
  c->add_flag("--take-over", e->takeOver,
              "Restart a stopped export although the volume has changed; kill its guest first");
  auto* nvme = c->add_flag("--nvme", e->nvme, "Serve NVMe over TCP instead of NBD")
                   ->needs(listen)
                   ->excludes(certificates, shared);
  c->add_option("--secrets", e->secrets,
                "NVMe hosts must prove a secret of this file; a missing file is created")
      ->type_name("FILE")
      ->check(named)
      ->needs(nvme);
  c->add_option("--from", e->from, "NVMe hosts must connect from these networks or addresses")
      ->type_name("NETWORK,...")
      ->check([](const std::string& list) { return list.empty() ? "the list is empty" : ""; })
      ->needs(nvme);
  c->add_option("--metrics-listen", e->metrics, "Serve metrics for Prometheus at this address")
      ->type_name("HOST:PORT")
      ->check([](const std::string& text) {
        const auto at = parseEndpoint(text);
        if (!at) return at.error().message;
        return std::string(at->port == 0 ? "Prometheus needs a fixed port; choose one" : "");
      });
  addLimitFlags(*c, e->limits, "-limit");
  c->callback([e, &exitCode] {
    exitCode = exitCodeOf(exportIt(*e));
    std::cout.flush();
    raiseStopSignal();
  });
  auto u = std::make_shared<ExportCommand>();
  auto* d = volume.add_subcommand("unexport", "Stop serving a volume that was exported");
  addTargetOptions(*d, u->target);
  d->add_option("NAME", u->what, "The volume, or the path of any other file")->required();
  d->callback([u, &exitCode] { exitCode = exitCodeOf(unexportIt(*u)); });
}

}  // namespace cairn::tools::volume

#include "tools/cairn/osd_stores.h"

#include <signal.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <set>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/daemon_starts.h"

namespace cairn::tools {

namespace {

constexpr uint64_t kMaxOsdBytes = kGiB << 20;  // the limit of osd.size

struct StoreCommandOptions {
  Target target;
  std::vector<uint32_t> ids;
  std::string size;
};
using StoreCommand = Result<void> (*)(const StoreCommandOptions&, Embedded&, const ClusterMap&);

Result<ClusterMap> presentMap(const Target& target) {
  ClusterMap map;
  const auto keepMap = [&](const ClusterView& v) {
    map = v.map;
    return Result<void>();
  };
  if (withClusterView(target, keepMap) != 0) return fail(Errc::kCanceled);  // printed already
  return map;
}

Result<void> runStoreCommand(StoreCommand command, StoreCommandOptions o) {
  o.target.data = normalPath(o.target.data.empty() ? defaultDataDirectory() : o.target.data);
  auto lock = EmbeddedLock::take(o.target.data);
  TRY(lock);
  auto e = Embedded::load(o.target.data);
  TRY(e);
  if (!e->anyMdsRuns())
    return fail(
        Errc::kUnavailable,
        quotedName(e->directory) +
            ": this cluster is not running; start its other daemons with: cairn up --data " +
            quotedName(e->directory));
  auto map = presentMap(o.target);
  TRY(map);
  return command(o, *e, *map);
}

// An OSD together with its daemon.
struct OwnOsd {
  OwnOsd(Embedded& e, const ClusterMap& map, uint32_t id)
      : name("osd." + std::to_string(id)),
        entry(map.osd(OsdId(id))),
        daemon(entry == nullptr ? nullptr : daemonOf(e, map, *entry)) {}
  [[nodiscard]] std::string directory() const { return "osd" + std::to_string(daemon->number); }

  std::string name;
  const OsdEntry* entry;
  EmbeddedOsd* daemon;  // null if the embedded cluster does not run this OSD
};

Result<void> rebuildEmbedded(const StoreCommandOptions& o, Embedded& e, const ClusterMap& map) {
  const OwnOsd osd(e, map, o.ids.front());
  if (osd.daemon == nullptr || osd.daemon->bucket.url.empty())
    return fail(Errc::kInvalid, osd.name + " is not an OSD in a bucket; see: cairn osd ls");
  if (const auto pid = DaemonProcess(e, osd.directory()).running())
    return fail(Errc::kBusy, osd.name + " still runs; stop it first: kill " + std::to_string(*pid));
  TRY(rebuildStore(e, *osd.daemon, osd.entry->uuid.text()));
  return startOsd(e, *osd.daemon);
}

// The size as osd.size counts it: the data, the log, and a head of 1 MiB (osd/FORMAT.md).
Result<uint64_t> storeBytes(const Embedded& e, const OwnOsd& osd) {
  if (osd.daemon == nullptr)
    return fail(Errc::kInvalid,
                osd.name + " is not an OSD of this embedded cluster; see: cairn osd ls");
  if (!osd.entry->up)
    return fail(Errc::kUnavailable,
                osd.name + " is down; start it with: cairn up --data " + quotedName(e.directory));
  const std::string log = e.path(osd.directory() + "/log");
  std::error_code ec;
  const uint64_t logBytes = std::filesystem::file_size(log, ec);
  if (ec) return fail(errnoError(ec.value(), quotedName(log)));
  return osd.entry->bytesTotal + logBytes + kMiB;
}

// Growth cannot be undone, so all OSDs are checked before the first one grows.
Result<void> checkGrowth(const Embedded& e, const std::vector<OwnOsd>& osds, uint64_t bytes) {
  std::map<dev_t, uint64_t> needed;  // an OSD's directory can be a link to another disk
  for (const OwnOsd& osd : osds) {
    const auto had = storeBytes(e, osd);
    TRY(had);
    if (*had > bytes)
      return fail(Errc::kInvalid, osd.name + " has " + formatBytes(*had) +
                                      ", and cannot shrink; name only the OSDs that are to grow, "
                                      "or replace it by a smaller one: cairn osd add --size SIZE");
    if (*had == bytes || !osd.daemon->bucket.url.empty()) continue;
    const std::string path = e.path(osd.directory() + "/block");
    struct stat file{};
    struct statvfs disk{};
    if (::stat(path.c_str(), &file) != 0 || ::statvfs(path.c_str(), &disk) != 0)
      return fail(errnoError(errno, quotedName(path)));
    // An interrupted growth may have extended the file already.
    const uint64_t wanted = osd.entry->bytesTotal + kMiB + (bytes - *had);
    // The margins cover those of osd/store/headroom.h.
    uint64_t& sum = needed.try_emplace(file.st_dev, 520 * kMiB).first->second;
    sum += wanted - std::min(wanted, static_cast<uint64_t>(file.st_size)) +
           std::min<uint64_t>(bytes / 128, 2 * kGiB);
    if (const uint64_t free = disk.f_bavail * disk.f_frsize; sum > free)
      return fail(Errc::kNoSpace, quotedName(path) + ": the OSDs on this disk need at least " +
                                      formatBytes(sum) + " more, but only " + formatBytes(free) +
                                      " are free; choose a smaller size. Nothing was changed");
  }
  return {};
}

// Restarts the OSD with the size in its `daemon`.
Result<void> restartLarger(const Target& target, Embedded& e, const OwnOsd& osd) {
  TRY(DaemonProcess(e, osd.directory()).stop(SIGTERM, kStopSec));
  TRY(startOsd(e, *osd.daemon));
  const auto map = presentMap(target);
  TRY(map);
  if (const OsdEntry* now = map->osd(osd.entry->id); now && now->bytesTotal > osd.entry->bytesTotal)
    return {};
  return fail(Errc::kIo, osd.name + " serves, but has not grown; the reason is in " +
                             quotedName(e.path("log/" + osd.directory() + ".log")));
}

Result<void> growEmbedded(const StoreCommandOptions& o, Embedded& e, const ClusterMap& map) {
  const auto parsed = parseBytes(o.size);
  TRY(parsed);
  if (*parsed > kMaxOsdBytes)
    return fail(Errc::kInvalid, "--size: an OSD has at most " + formatBytes(kMaxOsdBytes));
  const uint64_t bytes = roundDown(*parsed, kBlockSize);
  std::vector<OwnOsd> osds;
  for (uint32_t id : std::set(o.ids.begin(), o.ids.end())) osds.emplace_back(e, map, id);
  for (const auto& [id, entry] : map.osds)
    if (OwnOsd osd(e, map, id.value);
        o.ids.empty() && entry.in && osd.daemon != nullptr && osd.daemon->bucket.url.empty())
      osds.push_back(osd);
  if (osds.empty())
    return fail(Errc::kInvalid, "no OSD on a local disk is in; name the OSDs, from: cairn osd ls");
  TRY(checkGrowth(e, osds, bytes));
  for (const OwnOsd& osd : osds) {
    osd.daemon->bytes = bytes;
    if (storeBytes(e, osd).value_or(0) != bytes) TRY(restartLarger(o.target, e, osd));
    TRY(e.save());
    step(osd.name + " has " + formatBytes(bytes));
  }
  if (!o.ids.empty()) return {};
  // The new default is for OSDs that are added later. It must not enlarge those that are out.
  for (EmbeddedOsd& daemon : e.osds)
    if (daemon.bytes == 0) daemon.bytes = e.osdBytes;
  e.osdBytes = bytes;
  return e.save();
}

}  // namespace

EmbeddedOsd* daemonOf(Embedded& e, const ClusterMap& map, const OsdEntry& osd) {
  for (const auto& [id, other] : map.osds)
    if (other.id > osd.id && other.addr == osd.addr) return nullptr;
  for (auto& o : e.osds)
    if (osd.addr.ends_with(":" + std::to_string(o.port))) return &o;
  return nullptr;
}

void addOsdStoreCommands(CLI::App& osd, int& exitCode) {
  auto o = std::make_shared<StoreCommandOptions>();
  const auto add = [&](const char* name, const char* help, StoreCommand command) {
    auto* c = osd.add_subcommand(name, help);
    c->add_option("--data", o->target.data, "The embedded cluster (default: ~/.local/share/cairn)")
        ->type_name("DIR");
    return c->callback([o, command, &exitCode] {
      const auto done = runStoreCommand(command, *o);
      if (!done && done.error().code != Errc::kCanceled) printError(done.error());
      exitCode = done ? 0 : 1;
    });
  };
  auto* grow =
      add("grow", "Enlarge the OSDs of an embedded cluster; elsewhere, set osd.grow", growEmbedded);
  grow->add_option("ID", o->ids, "Numbers from `cairn osd ls` (default: all on local disks)");
  grow->add_option("--size", o->size, "The new size of each, like 100GiB")
      ->required()
      ->type_name("SIZE");
  add("rebuild",
      "Rebuild the lost directory of an embedded OSD from its bucket; elsewhere, run cairn-osd "
      "--rebuild",
      rebuildEmbedded)
      ->add_option("ID", o->ids, "Number of the OSD, from `cairn osd ls`")
      ->required()
      ->expected(1);
}

}  // namespace cairn::tools

#include "tools/cairn/osd_add.h"

#include <signal.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/daemon_starts.h"
#include "tools/cairn/embedded_metrics.h"
#include "tools/cairn/embedded_ports.h"
#include "tools/cairn/osd_stores.h"

namespace cairn::tools {

namespace {

struct OsdAddOptions {
  std::string data, deviceClass = "ssd";
  std::string bucket, credentials, size;
  unsigned count = 1;
};

Result<void> addToEmbedded(const OsdAddOptions& o) {
  std::string directory = normalPath(o.data.empty() ? defaultDataDirectory() : o.data);
  auto lock = EmbeddedLock::take(directory);
  TRY(lock);
  auto loaded = Embedded::load(directory);
  TRY(loaded);
  if (!loaded->anyMdsRuns())
    return fail(Errc::kUnavailable,
                quotedName(directory) +
                    ": this cluster is not running; start it with: cairn up --data " +
                    quotedName(directory));
  if (o.bucket.empty() != o.credentials.empty())
    return fail(Errc::kInvalid,
                "give both --bucket URL and --credentials FILE; see cairn-cloud(7)");
  if (o.bucket.empty() && o.size.empty()) return addRunning(*loaded, o.count, {o.deviceClass});
  auto bytes = parseBytes(o.size.empty() ? "1TiB" : o.size);
  TRY(bytes);
  TRY(checkOsdSize(*bytes, "--size"));
  if (o.bucket.empty()) return addRunning(*loaded, o.count, {o.deviceClass}, {}, *bytes);
  return addRunning(*loaded, o.count, {"cloud"}, {o.bucket, normalPath(o.credentials)}, *bytes);
}

}  // namespace

Result<void> checkOsdSize(uint64_t bytes, const std::string& flag) {
  if (bytes >= kMinOsdBytes) return {};
  return fail(Errc::kInvalid, "an OSD of " + formatBytes(bytes) +
                                  " is too small: its log alone takes 256 MiB; give it at least " +
                                  formatBytes(kMinOsdBytes) + " with " + flag);
}

std::string classAt(const std::vector<std::string>& classes, size_t position) {
  return classes.empty() ? "ssd" : classes[position % classes.size()];
}

Result<uint16_t> newPort(const Embedded& e) {
  while (true) {
    auto port = freePort();
    TRY(port);
    if (std::ranges::count(e.mdsPorts, *port) == 0 &&
        std::ranges::count(e.osds, *port, &EmbeddedOsd::port) == 0)
      return port;
  }
}

Result<void> addOsds(Embedded& e, unsigned wanted, const std::vector<std::string>& classes) {
  while (e.osds.size() < wanted) {
    auto port = newPort(e);
    TRY(port);
    unsigned number = e.osds.empty() ? 1 : e.osds.back().number + 1;
    e.osds.push_back({number, *port, classAt(classes, e.osds.size())});
  }
  return {};
}

Result<void> addRunning(Embedded& e, unsigned count, const std::vector<std::string>& classes,
                        const EmbeddedBucket& bucket, uint64_t bytes) {
  for (; count > 0; --count) {
    Embedded before = e;
    TRY(addOsds(e, static_cast<unsigned>(e.osds.size()) + 1, classes));
    e.osds.back().bucket = bucket;
    e.osds.back().bytes = bytes;
    const EmbeddedOsd added = e.osds.back();
    const std::string name = "osd" + std::to_string(added.number);
    const bool existed = ::access(e.path(name).c_str(), F_OK) == 0;
    if (existed)
      return fail(
          Errc::kExists,
          e.path(name) +
              ": left over from an OSD that was removed; delete or move it, then run this again");
    TRY(e.save());
    auto started = updateMetrics(e);
    if (started) started = startOsd(e, added);
    if (!started) {
      std::error_code ec;
      (void)DaemonProcess(e, name).stop(SIGKILL, kStopSec);
      std::filesystem::remove_all(e.path(name), ec);
      TRY(before.save());
      TRY(updateMetrics(before));
      return started;
    }
    reservePorts(e);
    Target cluster;
    cluster.data = e.directory;
    printMoves(viewAfterChange(cluster), name + " serves",
               bucket.url.empty()
                   ? "; its share of the data moves to it (cairn status --watch)."
                   : " the pools of the class cloud (cairn pool create NAME --class cloud).");
  }
  return {};
}

Result<void> dropIfNeverJoined(Embedded& e, unsigned number) {
  const std::string name = "osd" + std::to_string(number);
  bool known = true;  // also if the MDS does not answer
  Target cluster;
  cluster.data = e.directory;
  withClusterView(cluster, [&](const ClusterView& v) {
    known = std::ranges::any_of(v.map.osds, [&](const auto& osd) {
      const EmbeddedOsd* daemon = daemonOf(e, v.map, osd.second);
      return daemon != nullptr && daemon->number == number;
    });
    return Result<void>();
  });
  if (known || (::rmdir(e.path(name).c_str()) != 0 && errno != ENOENT)) return {};
  std::erase_if(e.osds, [&](const EmbeddedOsd& osd) { return osd.number == number; });
  TRY(e.save());
  step(name + " has never joined the cluster and is dropped; to try again: cairn osd add");
  return updateMetrics(e);
}

void addOsdAddCommand(CLI::App& osd, int& exitCode) {
  auto o = std::make_shared<OsdAddOptions>();
  auto* c = osd.add_subcommand(
      "add", "Add an OSD to an embedded cluster; elsewhere, start cairn-osd on the new machine");
  c->add_option("--data", o->data,
                "Where its daemons keep everything (default: ~/.local/share/cairn)")
      ->type_name("DIR");
  c->add_option("--count", o->count, "How many (default: 1)")
      ->check(CLI::Range(1, 100))
      ->type_name("N");
  c->add_option("--class", o->deviceClass, "Their class: ssd or hdd (default: ssd)")
      ->check(CLI::IsMember({"ssd", "hdd"}))
      ->type_name("CLASS");
  c->add_option("--bucket", o->bucket, "Keep their data in this S3 bucket: https://HOST/BUCKET")
      ->excludes("--class")
      ->type_name("URL");
  c->add_option("--credentials", o->credentials,
                "The bucket's access key, as in ~/.aws/credentials")
      ->type_name("FILE");
  c->add_option("--size", o->size, "The size of each (default: as the others; in a bucket, 1TiB)")
      ->type_name("SIZE");
  c->callback([o, &exitCode] {
    const auto added = addToEmbedded(*o);
    if (!added && added.error().code != Errc::kCanceled) printError(added.error());
    exitCode = added ? 0 : 1;
  });
}

}  // namespace cairn::tools

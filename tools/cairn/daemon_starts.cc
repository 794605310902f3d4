#include "tools/cairn/daemon_starts.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/text.h"
#include "tools/cairn/embedded_metrics.h"
#include "tools/cairn/spawn.h"

namespace cairn::tools {
namespace {

using Words = std::vector<std::string>;  // a command line

constexpr int kStartSec = 60;  // creating a store zeroes its log

// After a change of the disk key, the start of a server copies all its metadata.
int serverStartSec(const Embedded& e) {
  return e.diskKey.empty() ? kStartSec : 3600;
}

// The arguments that pass the key file and the user's settings to the daemon of `section`.
Words commonArguments(const Embedded& e, const std::string& section) {
  Words words;
  if (!e.keyFile().empty()) words = {"--set", section + ".key=" + e.keyFile()};
  if (section == "osd" && !e.diskKey.empty())
    words.insert(words.end(), {"--set", "osd.disk_key=" + e.diskKey});
  if (const std::string file = e.configFile(); !file.empty())
    words.insert(words.end(), {"--config", file});
  return words;
}

Words operator+(Words words, const Words& more) {
  words.insert(words.end(), more.begin(), more.end());
  return words;
}

Result<void> startMds(const Embedded& e, const std::string& name, const Endpoint& at) {
  DaemonProcess process(e, name);
  const bool group = e.mdsPorts.size() > 1;
  // A single server becomes a member when it starts.
  if (group && ::access(e.path(name + "/log").c_str(), F_OK) == 0)
    TRY(process.stop(SIGTERM, kStopSec));
  if (process.running()) return {};
  auto binary = siblingBinary("cairn-mds");
  TRY(binary);
  auto metrics = metricsListen(e, name);
  TRY(metrics);
  step("starting " + (group ? name : "the metadata server") + " on " + at.text());
  return process.start(Words{*binary, "--set", "mds.listen=" + at.text(), "--set",
                             "mds.replicas=" + std::to_string(e.replicas), "--set",
                             "mds.metrics_listen=" + *metrics, "--set", "mds.advertise="} +
                           e.mdsArguments(name) + commonArguments(e, "mds"),
                       serverStartSec(e));
}

Words storageArguments(const Embedded& e, const EmbeddedOsd& o) {
  const Words size{"--set", "osd.size=" + std::to_string(o.bytes != 0 ? o.bytes : e.osdBytes),
                   "--set", "osd.grow=true"};
  if (o.bucket.url.empty()) return size + Words{"--set", "osd.class=" + o.deviceClass};
  return size + Words{"--set", "osd.bucket=" + o.bucket.url, "--set",
                      "osd.bucket_credentials=" + o.bucket.credentials};
}

}  // namespace

// Servers with metadata start first. Without the record, an empty one would make a new cluster.
Result<unsigned> startAllMds(const Embedded& e, bool fresh) {
  const Words names = e.mdsNames();
  std::vector<size_t> order;
  for (bool withData : {true, false})
    for (size_t i = 0; i < names.size(); ++i)
      if (e.hasMetadata(names[i]) == withData) order.push_back(i);
  unsigned running = 0;
  Result<void> failure;
  for (size_t i : order) {
    struct stat record{};
    const bool founded = ::stat(e.path("members").c_str(), &record) == 0 && record.st_size != 0;
    if (i != order[0] && !e.hasMetadata(names[i]) && !founded) break;
    auto started = startMds(e, names[i], e.mdsEndpoints()[i]);
    running += started ? 1 : 0;
    if (started) continue;
    failure = started;
    if (fresh || names.size() == 1) break;
    step(started.error().message);
  }
  if (fresh || running == 0) TRY(failure);
  return running;
}

Result<void> startOsd(const Embedded& e, const EmbeddedOsd& o) {
  std::string name = "osd" + std::to_string(o.number);
  DaemonProcess process(e, name);
  if (process.running()) return {};
  auto binary = siblingBinary("cairn-osd");
  TRY(binary);
  auto metrics = metricsListen(e, name);
  TRY(metrics);
  Endpoint at{"127.0.0.1", o.port};
  step("starting " + name + " on " + at.text());
  return process.start(
      Words{*binary, "--set", "osd.data=" + e.path(name), "--set", "osd.listen=" + at.text(),
            "--set", "osd.mds=" + endpointsText(e.mdsEndpoints()), "--set", "osd.replace=spared",
            "--set", "osd.metrics_listen=" + *metrics, "--set", "osd.advertise=", "--set",
            "osd.device="} +
          storageArguments(e, o) + commonArguments(e, "osd"),
      serverStartSec(e));
}

Result<void> rebuildStore(const Embedded& e, const EmbeddedOsd& o, const std::string& store) {
  auto binary = siblingBinary("cairn-osd");
  TRY(binary);
  const std::string directory = e.path("osd" + std::to_string(o.number));
  const int code = runAndWait(
      Words{*binary, "--rebuild", store, "--set", "osd.data=" + directory, "--set", "osd.device="} +
      storageArguments(e, o) + commonArguments(e, "osd"));
  if (code == 127) return fail(Errc::kIo, *binary + " did not finish; run this command again");
  if (code != 0) return fail(Errc::kCanceled);
  return {};
}

Result<void> startTierd(const Embedded& e) {
  DaemonProcess process(e, "tierd");
  if (process.running()) return {};
  auto binary = siblingBinary("cairn-tierd");
  TRY(binary);
  auto metrics = metricsListen(e, "tierd");
  TRY(metrics);
  step("starting the tiering daemon");
  return process.start(Words{*binary, "--set", "tierd.mds=" + endpointsText(e.mdsEndpoints()),
                             "--set", "tierd.while_exists=" + e.path("embedded.json"), "--set",
                             "tierd.metrics_listen=" + *metrics} +
                           commonArguments(e, "tierd"),
                       kStartSec);
}

Result<void> startMount(const Embedded& e) {
  auto metrics = metricsListen(e, "mount");
  TRY(metrics);
  Words settings = commonArguments(e, "client");
  if (!metrics->empty()) settings = settings + Words{"--set", "client.metrics_listen=" + *metrics};
  step("mounting at " + quotedName(e.mount));
  return DaemonProcess(e, "mount")
      .start(Words{ownPath(), "mount", "--foreground"} + settings +
                 Words{endpointsText(e.mdsEndpoints()), e.mount},
             kStartSec);
}

}  // namespace cairn::tools

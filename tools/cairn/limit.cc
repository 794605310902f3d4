// `cairn limit MOUNT`: shows or changes the rate limits of a running mount.
#include "tools/cairn/limit.h"

#include <CLI/CLI.hpp>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdio>

#include "client/fuse/control.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/mount_control.h"
#include "tools/cairn/output.h"

namespace cairn::tools {

namespace {

struct LimitCommand {
  std::string path;
  LimitFlags flags;
  bool json = false;
};

struct NamedLimit {
  std::string name;
  client::LimitStats stats;
  uint64_t ofCluster = 0;
  [[nodiscard]] bool setByCluster() const { return ofCluster != 0 && ofCluster == stats.perSec; }
  [[nodiscard]] std::string remedy() const {
    if (setByCluster()) return "the cluster sets this limit; see: cairn config ls";
    return name == "metadata" ? "the mount's setting metadata_limit changes it"
                              : "cairn limit changes it";
  }
  [[nodiscard]] bool countsBytes() const { return name == "read" || name == "write"; }
  [[nodiscard]] std::string rateText() const {
    if (stats.perSec == 0) return "none";
    return (countsBytes() ? formatBytes(stats.perSec) : std::to_string(stats.perSec)) + "/s";
  }
};

struct AllLimitStats {
  client::ThrottleStats data;
  client::MoreThrottleStats more;

  // An older mount has none of these, so they stay zero after an error.
  void askForMore(const std::string& point) {
    (void)controlMount(point.c_str(), client::kMoreThrottleStats, &more);
  }
};

std::array<NamedLimit, 4> namedLimits(const AllLimitStats& s) {
  const client::ClusterLimits& cluster = s.more.ofCluster;
  return {{{"read", s.data.read, cluster.data.readBytesPerSec},
           {"write", s.data.write, cluster.data.writeBytesPerSec},
           {"iops", s.data.requests, cluster.data.requestsPerSec},
           {"metadata", s.more.metadata, cluster.metadataPerSec}}};
}

Result<uint64_t> parseByteRate(const std::string& name, const std::string& text) {
  auto rate = parseBytes(text);
  if (rate) return rate;
  return fail(Errc::kInvalid, name + " limit " + quotedName(text) + ": " + rate.error().message);
}

Result<uint64_t> parseRequestRate(const std::string& text) {
  uint64_t rate = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), rate);
  if (error == std::errc() && end == text.data() + text.size()) return rate;
  return fail(Errc::kInvalid,
              "iops limit " + quotedName(text) + ": give a whole number, or 0 for none");
}

Result<void> controlLimits(const std::string& point, unsigned command, void* argument) {
  const int err = controlMount(point.c_str(), command, argument);
  if (err == 0) return {};
  const std::string name = quotedName(point);
  if (err == ENOTTY)
    return fail(Errc::kNotSupported,
                name + " is served by an older release, which has no limits; mount it again");
  if (err == EPERM)
    return fail(Errc::kPermission,
                name + ": only root and the user who mounted it may change its limits");
  return fail(errnoError(err, name));
}

std::string waitText(uint64_t us) {
  char text[32];
  std::snprintf(text, sizeof text, "%.1f ms", static_cast<double>(us) / 1000);
  return text;
}

void printLimits(const AllLimitStats& stats) {
  constexpr const char* kRow = "%-8s %12s %8s %10s %13s %13s %9s\n";
  std::printf(kRow, "", "LIMIT", "WAITING", "DELAYED", "MEAN WAIT", "LONGEST WAIT", "EXEMPTED");
  for (const NamedLimit& limit : namedLimits(stats)) {
    const client::LimitStats& s = limit.stats;
    std::printf(kRow, limit.name.c_str(), limit.rateText().c_str(),
                std::to_string(s.waiting).c_str(), std::to_string(s.delayed).c_str(),
                s.delayed == 0 ? "-" : waitText(s.waitedUs / s.delayed).c_str(),
                s.delayed == 0 ? "-" : waitText(s.longestUs).c_str(),
                std::to_string(s.exempted).c_str());
  }
  for (const NamedLimit& limit : namedLimits(stats))
    if (limit.setByCluster()) std::printf("%s: %s\n", limit.name.c_str(), limit.remedy().c_str());
}

nlohmann::json limitsJson(const AllLimitStats& stats) {
  nlohmann::json out;
  for (const auto& [name, s, ofCluster] : namedLimits(stats))
    out[name] = {{"per_second", s.perSec},         {"waiting", s.waiting},
                 {"delayed", s.delayed},           {"waited_us", s.waitedUs},
                 {"longest_us", s.longestUs},      {"exempted", s.exempted},
                 {"cluster_per_second", ofCluster}};
  return out;
}

Result<void> runLimit(const LimitCommand& o) {
  auto wanted = o.flags.parse(client::kKeepLimit);
  TRY(wanted);
  auto found = locatePath(o.path);
  TRY(found);
  if (o.flags.any()) TRY(controlLimits(found->mount, client::kSetLimits, &*wanted));
  AllLimitStats stats;
  TRY(controlLimits(found->mount, client::kThrottleStats, &stats.data));
  stats.askForMore(found->mount);
  if (o.json)
    printJson(limitsJson(stats));
  else
    printLimits(stats);
  return {};
}

}  // namespace

Result<client::RateLimits> LimitFlags::parse(uint64_t otherwise) const {
  const auto reads = parseByteRate("read", read.value_or("0"));
  TRY(reads);
  const auto writes = parseByteRate("write", write.value_or("0"));
  TRY(writes);
  const auto requests = parseRequestRate(iops.value_or("0"));
  TRY(requests);
  TRY(client::checkLimits({*reads, *writes, *requests}));
  return client::RateLimits{read ? *reads : otherwise, write ? *writes : otherwise,
                            iops ? *requests : otherwise};
}

void addLimitFlags(CLI::App& command, LimitFlags& flags, const std::string& suffix) {
  const auto add = [&](const char* name, std::optional<std::string>& value, const char* type,
                       const char* help) {
    command
        .add_option_function<std::string>(
            name + suffix, [&value](const std::string& text) { value = text; }, help)
        ->type_name(type);
  };
  add("--read", flags.read, "RATE", "Bytes a second read from the OSDs, like 50MiB; 0: no limit");
  add("--write", flags.write, "RATE", "Bytes a second written to the OSDs; 0: no limit");
  add("--iops", flags.iops, "N", "Requests a second to the OSDs; 0: no limit");
}

std::vector<LimitWait> limitWaitsOf(const std::string& point, Duration patience) {
  std::vector<LimitWait> waits;
  AllLimitStats stats;
  const auto ask = [&] {
    stats.askForMore(point);
    return controlMount(point.c_str(), client::kThrottleStats, &stats.data) == 0;
  };
  if (!askMountWithin(patience, ask, &stats, sizeof stats)) return waits;
  for (const NamedLimit& limit : namedLimits(stats))
    if (const uint64_t n = limit.stats.waiting; n != 0)
      waits.push_back({limit.name, limit.stats.perSec, n,
                       "the mount " + quotedName(point) + " is at its " + limit.name +
                           " limit of " + limit.rateText() + ", with " + std::to_string(n) +
                           (n == 1 ? " request" : " requests") + " waiting; " + limit.remedy()});
  return waits;
}

void addLimitCommand(CLI::App& app, int& exitCode) {
  auto o = std::make_shared<LimitCommand>();
  auto* c = app.add_subcommand("limit", "Show or change the rate limits of a mount");
  c->add_option("MOUNT", o->path, "A mount, or any file on it")->required();
  addLimitFlags(*c, o->flags, "");
  c->add_flag("--json", o->json, "Print JSON");
  c->callback([o, &exitCode] { exitCode = exitCodeOf(runLimit(*o)); });
}

}  // namespace cairn::tools

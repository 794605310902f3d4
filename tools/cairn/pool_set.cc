#include "tools/cairn/pool_set.h"

#include <capnp/message.h>

#include <CLI/CLI.hpp>

#include "tools/cairn/cluster_change.h"
#include "tools/cairn/plan.h"
#include "tools/cairn/pool_show.h"

namespace cairn::tools {
namespace {

constexpr const char* kPoolSettings =
    "replicas=N, min-size=N|auto, class=ssd|hdd|cloud|any, failure-domain=osd|host|rack, "
    "per-domain=N, primary-domain=[NAME], ssd-copies=N or compression=none|lz4|zstd";

// Returns false if `text` is not one of kPoolSettings.
bool parsePoolSetting(const std::string& text, schema::PoolSet::Builder to) {
  const size_t at = text.find('=');
  if (at == std::string::npos) return false;
  const std::string key = text.substr(0, at), value = text.substr(at + 1);
  const bool digits =
      value.size() <= 2 && value.find_first_not_of("0123456789") == std::string::npos;
  const auto number = static_cast<uint16_t>(digits ? std::strtoul(value.c_str(), nullptr, 10) : 0);
  if (key == "replicas" && number != 0) {
    to.setSetReplicas(true);
    to.setReplicas(number);
  } else if (key == "min-size" && (number != 0 || value == "auto")) {
    to.setSetMinSize(true);
    to.setMinSize(number);
  } else if (key == "class" && (classNamed(value) || value == "any")) {
    to.setSetClass(true);
    to.setAnyClass(value == "any");
    to.setDeviceClass(classNamed(value).value_or(schema::DeviceClass::SSD));
  } else if (key == "failure-domain" && value == domainKindName(failureDomainNamed(value))) {
    to.setSetFailureDomain(true);
    to.setFailureDomain(failureDomainNamed(value));
  } else if (key == "per-domain" && number != 0) {
    to.setPerDomain(number);
  } else if (key == "ssd-copies" && (number != 0 || value == "0")) {
    to.setSetSsdCopies(true);
    to.setSsdCopies(number);
  } else if (key == "primary-domain") {
    to.setSetPrimaryDomain(true);
    to.setPrimaryDomain(value);
  } else if (const auto method = compressionNamed(value); key == "compression" && method) {
    to.setSetCompression(true);
    to.setCompression(static_cast<uint8_t>(*method));
  } else {
    return false;
  }
  return true;
}

// An MDS of an older release ignores some settings without an error. Returns the name of such a
// setting, or null.
const char* ignoredSetting(schema::PoolSet::Reader sent, const Pool& pool) {
  if (sent.getSetFailureDomain() && sent.getFailureDomain() != pool.failureDomain)
    return "failure domain";
  if (sent.getPerDomain() != 0 && sent.getPerDomain() != pool.perDomain) return "per-domain limit";
  if (sent.getSetPrimaryDomain() && pool.primaryDomain != sent.getPrimaryDomain().cStr())
    return "primary domain";
  if (sent.getSetSsdCopies() && sent.getSsdCopies() != pool.ssdCopies) return "copies on SSDs";
  if (sent.getSetCompression() && compressionOf(sent.getCompression()) != pool.compression)
    return "compression";
  return nullptr;
}

Result<void> printPoolSet(const ClusterView& v, schema::PoolSet::Reader sent) {
  const std::string name = sent.getName().cStr();
  if (const Pool* pool = v.map.poolByName(name)) {
    if (const char* setting = ignoredSetting(sent, *pool))
      return fail(Errc::kNotSupported,
                  std::string("the metadata server is too old to change the ") + setting +
                      " of pool " + name +
                      ", and has applied only the other settings: upgrade it, then run this again");
    if (sent.getPerDomain() != 0 || sent.getSetReplicas()) warnOfStall(*pool);
  } else if (sent.getSetFailureDomain() || sent.getPerDomain() != 0 || sent.getSetPrimaryDomain() ||
             sent.getSetCompression() || sent.getSetSsdCopies()) {
    return fail(Errc::kUnavailable, "cannot confirm the change of pool " + name +
                                        ": check it with `cairn pool show`, or run this again");
  }
  printMoves(v, "pool " + name + " is changed",
             sent.getSetCompression() ? "; the compression applies to new data"
                                      : "; if data has to move: cairn status --watch");
  return {};
}

int changePool(const Target& target, schema::PoolSet::Reader change, bool dryRun) {
  if (dryRun)
    return showPlan(target, [&](const ClusterMap&, schema::Plan::Builder plan) {
      plan.initPools(1).setWithCaveats(0, change);
      return Result<void>();
    });
  // The MDS may first wait until a dead OSD is marked down.
  const auto fill = [&](auto m) { m.setPoolSet(change); };
  if (const int code = changeCluster(target, fill, "", kRecallPatience); code != 0) return code;
  const int code = exitCodeOf(printPoolSet(viewAfterChange(target), change));
  warnIfMovesDoNotFit(target);
  return code;
}

}  // namespace

Result<void> parsePoolSettings(const std::vector<std::string>& settings,
                               schema::PoolSet::Builder to) {
  for (const std::string& text : settings)
    if (!parsePoolSetting(text, to))
      return fail(Errc::kInvalid, kPoolSettings + (", not '" + text + "'"));
  return {};
}

void addPoolAdminCommands(CLI::App& pool, int& exitCode) {
  struct Options {
    Target target;
    std::string name;
    std::vector<std::string> settings;
    bool dryRun = false;
  };
  auto* set = pool.add_subcommand("set", "Change a pool in use; data moves accordingly");
  auto s = std::make_shared<Options>();
  addTargetOptions(*set, s->target);
  set->add_option("NAME", s->name, "Name of the pool")->required();
  set->add_option("SETTING", s->settings, kPoolSettings)->required();
  addDryRunFlag(*set, s->dryRun);
  set->callback([s, &exitCode] {
    capnp::MallocMessageBuilder message;
    auto change = message.initRoot<schema::PoolSet>();
    change.setName(s->name);
    if (const auto parsed = parsePoolSettings(s->settings, change); !parsed)
      throw CLI::ValidationError("SETTING", parsed.error().message);
    exitCode = changePool(s->target, change, s->dryRun);
  });
  auto* rm = pool.add_subcommand("rm", "Remove a pool that no file and no directory uses");
  auto r = std::make_shared<Options>();
  addTargetOptions(*rm, r->target);
  rm->add_option("NAME", r->name, "Name of the pool")->required();
  rm->callback([r, &exitCode] {
    exitCode = changeCluster(
        r->target, [&](schema::Mutation::Builder m) { m.setPoolRemove(r->name); },
        "pool " + r->name + " is removed");
  });
}

}  // namespace cairn::tools

// Stores and removes the values of live settings. The leader has checked the name and the value.
#include <algorithm>

#include "mds/ops/ops.h"
#include "mds/settings/stored.h"

namespace cairn::mds::ops {
namespace {

constexpr size_t kMaxStoredSettings = 512;

StoredSettings::iterator findStored(StoredSettings& all, schema::ConfigChange::Reader args) {
  const SettingScope scope = SettingScope::read(args);
  return std::ranges::find_if(all, [&](const StoredSetting& s) {
    return s.name == textOf(args.getName()) && s.scope == scope;
  });
}

// A class may still be empty, but an unknown OSD or host is probably a typing error.
Result<void> checkScopeExists(const ClusterMap& map, const SettingScope& scope) {
  if (!scope.osd && scope.host.empty()) return {};
  for (const auto& [id, osd] : map.osds)
    if (scope.includes(osd)) return {};
  const std::string what =
      scope.osd ? "osd." + std::to_string(scope.osd.value) : "OSD on the host " + scope.host;
  return fail(Errc::kNotFound, "there is no " + what + "; list the OSDs with: cairn osd ls");
}

}  // namespace

Result<void> configSet(OpContext& ctx, schema::ConfigChange::Reader args) {
  StoredSetting next{args.getName(), args.getValue(), SettingScope::read(args)};
  if (args.getForSec() != 0) next.endsNs = ctx.timeNs() + args.getForSec() * (1s / 1ns);
  if (!next.name.starts_with("client.")) TRY(checkScopeExists(ctx.cluster().map, next.scope));
  auto all = loadSettings(ctx.state().txn);
  TRY(all);
  if (const auto old = findStored(*all, args); old != all->end()) all->erase(old);
  if (all->size() >= kMaxStoredSettings)
    return fail(Errc::kTooBig,
                "the cluster stores at most " + std::to_string(kMaxStoredSettings) +
                    " values; replace those of single OSDs by one for a host or a class");
  all->insert(std::ranges::upper_bound(*all, next.name, {}, &StoredSetting::name), next);
  storeSettings(ctx.state().txn, *all);
  return {};
}

Result<void> configUnset(OpContext& ctx, schema::ConfigChange::Reader args) {
  auto all = loadSettings(ctx.state().txn);
  TRY(all);
  const auto old = findStored(*all, args);
  if (old == all->end())
    return fail(Errc::kNotFound, std::string(textOf(args.getName())) +
                                     ": no value is stored for this scope; see: cairn config ls");
  if (args.getLapsed() && !old->lapsed(ctx.cluster().map, ctx.timeNs()))
    return fail(Errc::kBusy, "the value was set again");
  all->erase(old);
  storeSettings(ctx.state().txn, *all);
  return {};
}

}  // namespace cairn::mds::ops

// Revokes the client keys with this name, in a new epoch. Repeating the command changes nothing.
// The leader then ends their sessions (mds/server/key_checks.cc).
//
// Errors: kNotFound.
#include <algorithm>

#include "common/cluster/key_terms.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> keyRevoke(OpContext& ctx, capnp::Text::Reader text) {
  const std::string name(textOf(text));
  const ClientKeys& list = ctx.cluster().map.keys;
  if (std::ranges::none_of(list.all, [&](const auto& key) { return key.second.name == name; }))
    return fail(Errc::kNotFound, "there is no key " + name + "; see: cairn key ls");
  if (validOrExpiredKey(list, name) == nullptr) return {};
  ClusterMap& map = ctx.changeCluster().map;
  for (auto& [id, key] : map.keys.all)
    if (key.name == name) revokeForGood(key, ctx.timeNs());
  ++map.epoch.value;  // no group has reason to change
  return {};
}

}  // namespace cairn::mds::ops

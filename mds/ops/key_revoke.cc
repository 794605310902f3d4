// Revokes the client keys with this name, in a new epoch. Repeating the command changes nothing.
// The leader then ends their sessions (mds/server/key_checks.cc).
//
// Errors: kNotFound.
#include <algorithm>

#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> keyRevoke(OpContext& ctx, capnp::Text::Reader text) {
  const std::string name(textOf(text));
  const ClientKeys& list = ctx.cluster().map.keys;
  if (std::ranges::none_of(list.all, [&](const auto& key) { return key.second.name == name; }))
    return fail(Errc::kNotFound, "there is no key " + name + "; see: cairn key ls");
  if (list.validNamed(name) == nullptr) return {};
  ClusterMap& map = ctx.changeCluster().map;
  for (auto& [id, key] : map.keys.all)
    if (key.name == name && !key.revoked()) key.revokedNs = std::max<int64_t>(ctx.timeNs(), 1);
  ++map.epoch.value;  // no group has reason to change
  return {};
}

}  // namespace cairn::mds::ops

// Adds a client key to the cluster map, in a new epoch. Repeating the command changes nothing. If
// the list is full, the key that was revoked first leaves it; an unlisted key is refused too.
//
// Errors: kInvalid, kExists (the name or the id), kNoSpace (too many valid keys).
#include "mds/ops/ops.h"

namespace cairn::mds::ops {
namespace {

KeyId firstRevoked(const ClientKeys& list) {
  const ClientKey* first = nullptr;
  for (const auto& [id, key] : list.all)
    if (key.revoked() && (first == nullptr || key.revokedNs < first->revokedNs)) first = &key;
  return first != nullptr ? first->id : KeyId{};
}

}  // namespace

Result<void> keyCreate(OpContext& ctx, schema::KeyCreate::Reader args) {
  const ClientKey key{KeyId{args.getId()}, std::string(textOf(args.getName())), args.getRole(),
                      ctx.timeNs()};
  TRY(ClientKeys::checkName(key.name));
  if (!Credential{key.id, key.role}.isOfClient())
    return fail(Errc::kInvalid, "a client key needs an id, and the role admin, mount or read-only");
  const ClientKeys& list = ctx.cluster().map.keys;
  if (const ClientKey* same = list.validNamed(key.name)) {
    if (same->id == key.id && same->role == key.role) return {};
    return fail(
        Errc::kExists,
        "the key " + key.name + " exists already; choose another name, or revoke that key first");
  }
  if (list.all.contains(key.id)) return fail(Errc::kExists, "another key has this id; try again");
  const bool full = list.all.size() >= ClientKeys::kMaxKeys;
  const KeyId dropped = full ? firstRevoked(list) : KeyId{};
  if (full && !dropped)
    return fail(Errc::kNoSpace, "a cluster has at most " + std::to_string(ClientKeys::kMaxKeys) +
                                    " client keys; revoke one first");
  ClusterMap& map = ctx.changeCluster().map;
  map.keys.all.erase(dropped);
  map.keys.all[key.id] = key;
  ++map.epoch.value;  // no group has reason to change
  return {};
}

}  // namespace cairn::mds::ops

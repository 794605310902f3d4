// Adds a client key to the cluster map, in a new epoch. Repeating the command changes nothing. If
// the list is full, the key that was revoked first leaves it; an unlisted key is refused too.
// The first key that is confined to a directory makes that directory a realm, unless it is a user
// key. An expired key with the same name is revoked for good.
//
// Errors: kInvalid, kExists (the name or the id), kNoSpace (too many valid keys), kNotEmpty,
// and those of a directory (make.cc).
#include "common/base/snapshot_inodes.h"
#include "common/cluster/key_terms.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {
namespace {

constexpr uint16_t kMonitorSinceRules = 23, kKeyTermsSinceRules = 24;

KeyId firstRevoked(const ClientKeys& list) {
  const ClientKey* first = nullptr;
  for (const auto& [id, key] : list.all)
    if (key.revoked() && (first == nullptr || key.revokedNs < first->revokedNs)) first = &key;
  return first != nullptr ? first->id : KeyId{};
}

// Existing files cannot join a realm: they may have names outside of it.
Result<void> makeRealm(OpContext& ctx, InodeId ino) {
  if (ino == kRootInode || viewOf(ino) != 0)
    return fail(Errc::kInvalid,
                "a key cannot be confined to the root or to a snapshot; name another directory");
  auto found = ctx.directory(ino);
  TRY(found);
  Inode& dir = **found;
  if (dir.realm == ino) return {};
  if (dir.realm)
    return fail(Errc::kInvalid,
                "a directory above this one has or had a confined key; name that directory, or one "
                "outside of it");
  if (dir.size != 0 || dir.trashEntries != 0 || ctx.state().snapshots.shownOf(ino))
    return fail(Errc::kNotEmpty,
                "the directory has files, snapshots or entries in the trash; name a new directory, "
                "and then fill it with mv, or with `cairn snapshot clone` if it has views");
  // A restore keeps later keys, and can give the number of their directory to another one.
  for (const auto& [id, key] : ctx.cluster().map.keys.all)
    if (key.realm == ino && !isRevokedForGood(key) && !key.isOfUser())
      return fail(Errc::kExists,
                  "the key " + key.name +
                      " lost its directory in a restore, and would get this one; revoke it first");
  ctx.touch(dir);
  dir.realm = ino;
  return {};
}

Result<void> takeUser(OpContext& ctx, ClientKey& key, KeyUser user) {
  TRY(user.check());
  key.user = std::move(user);
  if (inSnapshot(key.realm))
    return fail(Errc::kInvalid, "a key cannot be confined to a snapshot; name another directory");
  auto top = ctx.directory(key.realm);
  TRY(top);
  // UserGuard refuses a directory that is younger than the key, and the clock may have gone back.
  key.createdNs = std::max(key.createdNs, (*top)->btimeNs);
  return {};
}

}  // namespace

Result<void> keyCreate(OpContext& ctx, schema::KeyCreate::Reader args) {
  ClientKey key{KeyId{args.getId()}, std::string(textOf(args.getName())), args.getRole(),
                ctx.timeNs()};
  if (key.confined()) {
    key.realm = InodeId{args.getRealm()};
    key.takePermitSecret(nameOf(args.getPermitSecret()));
    if (!key.permitSecret) return fail(Errc::kInvalid, "a confined key needs a secret for permits");
  }
  TRY(ClientKeys::checkName(key.name));
  if (!Credential{key.id, key.role}.isOfClient() ||
      (key.role == KeyRole::MONITOR && ctx.command().getRules() < kMonitorSinceRules))
    return fail(Errc::kInvalid, "a client key needs an id and a known role; see cairn-keys(7)");
  const ClientKeys& list = ctx.cluster().map.keys;
  if (const ClientKey* same = list.validNamed(key.name)) {
    if (same->id == key.id && same->role == key.role) return {};
    return fail(
        Errc::kExists,
        "the key " + key.name + " exists already; choose another name, or revoke that key first");
  }
  if (list.all.contains(key.id)) return fail(Errc::kExists, "another key has this id; try again");
  if (ctx.command().getRules() >= kKeyTermsSinceRules)
    TRY(setKeyTerms(ctx, key, KeyTerms::read(args.getTerms())));
  const bool full = list.all.size() >= ClientKeys::kMaxKeys;
  const KeyId dropped = full ? firstRevoked(list) : KeyId{};
  if (full && !dropped)
    return fail(Errc::kNoSpace, "a cluster has at most " + std::to_string(ClientKeys::kMaxKeys) +
                                    " client keys; revoke one first");
  if (key.confined())
    TRY(key.isOfUser() ? takeUser(ctx, key, KeyUser::read(args.getUser()))
                       : makeRealm(ctx, key.realm));
  ClusterMap& map = ctx.changeCluster().map;
  map.keys.all.erase(dropped);
  for (auto& [id, other] : map.keys.all)
    if (other.name == key.name) revokeForGood(other, ctx.timeNs());
  map.keys.all[key.id] = key;
  ++map.epoch.value;  // no group has reason to change
  return {};
}

}  // namespace cairn::mds::ops

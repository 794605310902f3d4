// Client keys at the leader: which are valid, which sessions and files they may use, and their
// revocation.
#include <unistd.h>

#include "common/cluster/key_terms.h"
#include "mds/server/realm_guard.h"
#include "mds/server/server.h"
#include "mds/users/guard.h"

namespace cairn::mds {
namespace {

// `Holder` is an Entry or a ChunksReply.
template <class Holder>
void writePermits(const ClientKey& key, DataAccess access, Holder holder) {
  const auto chunks = holder.asReader().getChunks();
  auto permits = holder.initPermits(chunks.size());
  for (uint32_t i = 0; i < chunks.size(); ++i) {
    const PoolId pool{chunks[i].getPool()};
    permits[i].setChunk(key.permitFor(pool, ChunkId{chunks[i].getChunk()}, access));
    if (const ChunkId spare{chunks[i].getSpare()})
      permits[i].setSpare(key.permitFor(pool, spare, access));
  }
}

}  // namespace

Result<void> Server::screen(const RpcPeer& peer, ScreenMemo& memo) {
  const Identity& who = peer.identity();
  const ClientKey* key = state_.map().keys.find(who.key.id);
  if (key == nullptr || search_.lasts()) return {};  // checkKey() refuses it
  auto allowed = checkKeyAddress(*key, peer, memo);
  if (allowed)
    keyExpiry_.noteUse(*key);
  else if (who.role == schema::Hello::Role::CLIENT && who.peer != 0)
    allowed.error().code = Errc::kSessionExpired;  // as in checkKey()
  return allowed;
}

Result<void> Server::checkKey(KeyId key, SessionId session) const {
  if (!key) return {};
  // Restored metadata lacks the latest revocations until the OSDs have sent their maps.
  if (search_.lasts()) return fail(Errc::kUnavailable, search_.problem());
  // kSessionExpired makes a mount drop its caches. Its next session is then refused.
  if (auto valid = state_.map().keys.checkValid(key); !valid)
    return session ? fail(Errc::kSessionExpired, valid.error().message) : valid;
  // The refusal is final only when the expiry is in the log, because an extension may come first.
  if (const ClientKey& listed = state_.map().keys.all.at(key); keyExpiry_.isDue(listed))
    return fail(Errc::kUnavailable, "the key " + listed.name + " expired at " +
                                        expiryText(listed.terms) +
                                        "; ask an administrator to extend it");
  if (!sessions_.alive(session)) return {};
  if (const auto owner = keyOf_.find(session); owner != keyOf_.end() && owner->second == key)
    return {};
  return fail(Errc::kPermission,
              "session " + std::to_string(session.value) + " belongs to another key");
}

InodeId Server::realmOf(const Credential& key) const {
  return key.confined() && !key.isOfUser() ? state_.map().keys.all.at(key.id).realm : InodeId{};
}

const ClientKey* Server::userKeyOf(const Credential& key) const {
  return key.isOfUser() ? state_.map().keys.find(key.id) : nullptr;
}

Result<void> Server::checkConfined(const Credential& key, schema::MdsRequest::Reader request) {
  const ClientKey& listed = state_.map().keys.all.at(key.id);
  if (listed.role != key.role) return fail(Errc::kAccess, "the key is listed with another role");
  if (key.isOfUser()) return UserGuard(state_, listed, request).admit();
  return checkInRealm(state_, listed.realm, request);
}

Result<void> Server::recheckUser(schema::MdsRequest::Reader request, RpcPeer& peer) {
  const Credential& key = peer.identity().key;
  if (!key.isOfUser()) return {};
  TRY(checkKey(key.id, SessionId{request.getSession()}));
  return checkConfined(key, request);
}

bool Server::permits(const Credential& key, const Inode& inode, uint32_t rights) {
  const ClientKey* listed = userKeyOf(key);
  return listed == nullptr || UserGuard(state_, *listed, {}).permissions().check(inode, rights);
}

// A false claim would take the lease or the lock from its holder. Reach is not required, because an
// open file may have been moved away.
bool Server::mayReclaim(const Credential& key, InodeId ino, uint32_t rights) {
  if (!key.isOfUser()) return true;
  const auto inode = state_.inode(ino);
  return !inode || permits(key, *inode, rights);
}

// A confined key gets no delegations, so it can have held only regular files.
bool Server::mayReclaimWriteLease(const Credential& key, InodeId ino) {
  if (!key.confined()) return true;
  const auto inode = state_.inode(ino);
  return inode ? inode->isRegular() && permits(key, *inode, W_OK) : !state_.mayBeCreated(ino);
}

Queries::Shown Server::shownIn(InodeId dir, const Credential& key) {
  if (!key.confined()) return nullptr;
  if (const InodeId realm = realmOf(key))
    return [realm](const Dentry&, const Inode& inode) { return inode.realm == realm; };
  const auto listed = state_.inode(dir);
  return [searches = listed && permits(key, *listed, X_OK)](const Dentry& entry, const Inode&) {
    return searches && entry.name != "..";
  };
}

// The key may have been revoked while the request waited.
Result<void> Server::completeForConfined(const Credential& credential,
                                         schema::MdsRequest::Reader request,
                                         schema::MdsReply::Builder reply) {
  TRY(checkKey(credential.id, SessionId{request.getSession()}));
  const ClientKey& key = state_.map().keys.all.at(credential.id);
  reply.setRealm(key.realm.value);
  if (key.isOfUser()) UserGuard(state_, key, request).complete(reply);
  if (!reply.isChunks() && !(reply.isEntry() && reply.getEntry().hasChunks())) return {};
  const DataAccess access =
      key.isOfUser() ? UserGuard(state_, key, request).accessTo(reply) : DataAccess::kWrite;
  if (reply.isEntry())
    writePermits(key, access, reply.getEntry());
  else
    writePermits(key, access, reply.getChunks());
  return {};
}

std::vector<SessionId> Server::revokedSessions() const {
  std::vector<SessionId> revoked;
  for (const auto& [session, key] : keyOf_)
    if (!state_.map().keys.checkValid(key)) revoked.push_back(session);
  return revoked;
}

// Waits until tick() has ended the sessions, and every OSD has the new map or has lost its lease.
// That map must also have their fence: only the fence stops a write that waits inside an OSD.
Task<Result<void>> Server::awaitRevocation(Caller& caller) {
  CO_TRY(co_await waiters_.until(caller, [this] { return revokedSessions().empty(); }));
  co_return co_await awaitMapAtOsds(caller);
}

// Ends the key's sessions that are connected from outside of its networks, so that other mounts do
// not wait for them. A session that this misses cannot renew itself, and times out.
Task<Result<void>> Server::enforceNetworks(KeyId id, Caller& caller) {
  std::vector<SessionId> outside;
  if (const ClientKey* key = state_.map().keys.find(id))
    for (const auto& [session, owner] : keyOf_)
      if (owner == id && peerOf_.contains(session) &&
          !allowsAddress(key->terms, peerOf_.at(session)->address()))
        outside.push_back(session);
  for (SessionId session : outside)
    if (sessions_.alive(session)) CO_TRY(co_await endSession(session, true));
  co_return co_await awaitMapAtOsds(caller);
}

// A mount that was shut out opens a new session as soon as its key is extended, or its address is
// allowed. An OSD with the older map would refuse its first write. The epoch of that change is not
// stored, so this waits for the present one: usually not at all, but for the lease of a hung OSD.
Task<Result<void>> Server::awaitTermsAtOsds(KeyId id, Caller& caller) {
  const ClientKey* key = state_.map().keys.find(id);
  if (key == nullptr || key->terms == KeyTerms{}) co_return {};
  const MapEpoch epoch = state_.map().epoch;
  co_return co_await waiters_.until(caller, [&] { return osds_.adopted() >= epoch; });
}

// An OSD stores a map before it reports its epoch, and a restore takes the keys from these copies.
Task<Result<void>> Server::awaitMapAtOsds(Caller& caller) {
  const MapEpoch epoch = state_.map().epoch;
  co_return co_await waiters_.until(
      caller, [&] { return osds_.adopted() >= epoch && osds_.allReported(epoch); });
}

}  // namespace cairn::mds

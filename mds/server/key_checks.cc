// Client keys at the leader: which are valid, which sessions they own, and their revocation.
#include "mds/server/server.h"

namespace cairn::mds {

Result<void> Server::checkKey(KeyId key, SessionId session) const {
  if (!key) return {};
  // Restored metadata lacks the latest revocations until the OSDs have sent their maps.
  if (search_.lasts()) return fail(Errc::kUnavailable, search_.problem());
  // kSessionExpired makes a mount drop its caches. Its next session is then refused.
  if (auto valid = state_.map().keys.checkValid(key); !valid)
    return session ? fail(Errc::kSessionExpired, valid.error().message) : valid;
  if (!sessions_.alive(session)) return {};
  if (const auto owner = keyOf_.find(session); owner != keyOf_.end() && owner->second == key)
    return {};
  return fail(Errc::kPermission,
              "session " + std::to_string(session.value) + " belongs to another key");
}

InodeId Server::realmOf(const Credential& key) const {
  return key.confined() ? state_.map().keys.all.at(key.id).realm : InodeId{};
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
  constexpr Duration kInterval = 20ms;
  std::optional<MapEpoch> epoch;
  while (true) {
    if (!epoch && revokedSessions().empty()) epoch = state_.map().epoch;
    if (epoch && osds_.adopted() >= *epoch) co_return Result<void>{};
    if (caller.gone() || co_await stopped_.waitFor(kInterval))
      co_return fail(Errc::kUnavailable, "the connection is gone");
  }
}

}  // namespace cairn::mds

#include "common/cluster/client_keys.h"

#include <algorithm>
#include <cstring>

#include "common/cluster/key_terms.h"

namespace cairn {

bool KeyUser::inGroup(uint32_t gid) const {
  return std::ranges::find(groups, gid) != groups.end();
}

Result<void> KeyUser::check() const {
  if (uid == 0)
    return fail(Errc::kInvalid, "a key cannot be limited to root; name another user, or none");
  if (uid == UINT32_MAX || inGroup(UINT32_MAX))
    return fail(Errc::kInvalid, "the ids of a user and its groups must be below 4294967295");
  if (groups.empty() || groups.size() > kMaxGroups)
    return fail(Errc::kInvalid, "a user key has 1 to " + std::to_string(kMaxGroups) +
                                    " groups; choose them with --groups");
  return {};
}

KeyUser KeyUser::read(schema::KeyUser::Reader in) {
  KeyUser user{in.getUid(), {}};
  for (uint32_t gid : in.getGroups()) user.groups.push_back(gid);
  return user;
}

void KeyUser::write(schema::KeyUser::Builder out) const {
  out.setUid(uid);
  out.setGroups(kj::arrayPtr(groups.data(), groups.size()));
}

KeyTerms KeyTerms::read(schema::KeyTerms::Reader in) {
  KeyTerms terms{in.getExpiresNs(), {}, in.getChangedNs()};
  for (auto network : in.getNetworks()) terms.networks.emplace_back(network.cStr());
  return terms;
}

void KeyTerms::write(schema::KeyTerms::Builder out) const {
  out.setExpiresNs(expiresNs);
  out.setChangedNs(changedNs);
  if (networks.empty()) return;
  auto list = out.initNetworks(static_cast<uint32_t>(networks.size()));
  for (uint32_t i = 0; i < list.size(); ++i) list.set(i, networks[i].c_str());
}

uint64_t ClientKey::sign(std::initializer_list<uint64_t> words) const {
  const Secret mac = hmac(permitSecret.value(), {reinterpret_cast<const char*>(words.begin()),
                                                 words.size() * sizeof(uint64_t)});
  uint64_t signature = 0;
  std::memcpy(&signature, mac.data(), sizeof signature);
  return signature;
}

// The lowest bit of a user's permit tells its kind, so that an OSD computes only one hash.
uint64_t ClientKey::permitFor(PoolId pool, ChunkId chunk, DataAccess access) const {
  if (!isOfUser()) return sign({pool.value, chunk.value});
  if (access == DataAccess::kNone) return 0;
  const uint64_t writes = access == DataAccess::kWrite ? 1 : 0;
  return sign({pool.value, chunk.value, writes}) << 1 | writes;
}

DataAccess ClientKey::accessBy(uint64_t permit, PoolId pool, ChunkId chunk) const {
  const auto claimed = !isOfUser() || (permit & 1) != 0 ? DataAccess::kWrite : DataAccess::kRead;
  return permit == permitFor(pool, chunk, claimed) ? claimed : DataAccess::kNone;
}

void ClientKey::takePermitSecret(std::string_view bytes) {
  if (bytes.size() == kSecretBytes)
    std::memcpy(permitSecret.emplace().data(), bytes.data(), kSecretBytes);
}

const ClientKey* ClientKeys::find(KeyId id) const {
  const auto found = all.find(id);
  return found == all.end() ? nullptr : &found->second;
}

const ClientKey* ClientKeys::validNamed(std::string_view name) const {
  for (const auto& [id, key] : all)
    if (key.name == name && !key.revoked()) return &key;
  return nullptr;
}

Result<void> ClientKeys::checkValid(KeyId id) const {
  const ClientKey* key = find(id);
  // An older OSD stores the map without these fields, and a restore may take the key from there.
  if (key != nullptr && key->confined() && !(key->realm && key->permitSecret)) key = nullptr;
  if (key != nullptr && key->isOfUser() && key->user.groups.empty()) key = nullptr;
  if (!id || (key != nullptr && !key->revoked())) return {};
  if (key != nullptr && isExpired(*key))
    return fail(Errc::kAccess, "the key " + key->name + " expired at " + expiryText(key->terms) +
                                   "; ask an administrator to extend it (cairn key set " +
                                   key->name + " --expires TIME)");
  const std::string why = key != nullptr ? "the key " + key->name + " was revoked"
                                         : "this cluster does not list the client key";
  return fail(Errc::kAccess, why + "; ask an administrator for a new one (cairn key create)");
}

void ClientKeys::merge(const ClientKeys& other) {
  const auto progress = [](const ClientKey& key) {
    return std::tuple(isRevokedForGood(key), key.terms.changedNs, key.revoked());
  };
  for (const auto& [id, key] : other.all)
    if (isRevokedForGood(key) || !all.contains(id) || progress(key) > progress(all[id]))
      all[id] = key;
}

Result<void> ClientKeys::checkName(std::string_view name) {
  const auto alphanumeric = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
  };
  const auto allowed = [&](char c) {
    return alphanumeric(c) || std::string_view("._-@").contains(c);
  };
  if (!name.empty() && name.size() <= kLongestName && alphanumeric(name[0]) &&
      std::ranges::all_of(name, allowed))
    return {};
  return fail(Errc::kInvalid, "a key's name begins with a letter or a digit, and has at most " +
                                  std::to_string(kLongestName) + " of these: A-Z a-z 0-9 . _ - @");
}

ClientKeys ClientKeys::read(schema::ClusterMap::Reader map) {
  ClientKeys keys;
  for (auto k : map.getKeys()) {
    const KeyId id{k.getId()};
    keys.all[id] = {id,
                    k.getName().cStr(),
                    k.getRole(),
                    k.getCreatedNs(),
                    k.getRevokedNs(),
                    InodeId{k.getRealm()}};
    const auto secret = k.getPermitSecret().asChars();
    keys.all[id].takePermitSecret({secret.begin(), secret.size()});
    keys.all[id].user = KeyUser::read(k.getUser());
    keys.all[id].terms = KeyTerms::read(k.getTerms());
  }
  return keys;
}

void ClientKeys::write(schema::ClusterMap::Builder map) const {
  if (all.empty()) return;
  auto list = map.initKeys(static_cast<uint32_t>(all.size()));
  for (uint32_t i = 0; const auto& [id, key] : all) {
    auto k = list[i++];
    k.setId(id.value);
    k.setName(key.name);
    k.setRole(key.role);
    k.setCreatedNs(key.createdNs);
    k.setRevokedNs(key.revokedNs);
    k.setRealm(key.realm.value);
    if (key.permitSecret) k.setPermitSecret({key.permitSecret->data(), kSecretBytes});
    if (key.isOfUser()) key.user.write(k.initUser());
    if (key.terms != KeyTerms{}) key.terms.write(k.initTerms());
  }
}

}  // namespace cairn

#include "common/cluster/client_keys.h"

#include <algorithm>
#include <cstring>

namespace cairn {

uint64_t ClientKey::permitFor(PoolId pool, ChunkId chunk) const {
  const uint64_t words[] = {pool.value, chunk.value};
  const Secret mac =
      hmac(permitSecret.value(), {reinterpret_cast<const char*>(words), sizeof words});
  uint64_t permit = 0;
  std::memcpy(&permit, mac.data(), sizeof permit);
  return permit;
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
  if (!id || (key != nullptr && !key->revoked())) return {};
  const std::string why = key != nullptr ? "the key " + key->name + " was revoked"
                                         : "this cluster does not list the client key";
  return fail(Errc::kAccess, why + "; ask an administrator for a new one (cairn key create)");
}

void ClientKeys::merge(const ClientKeys& other) {
  for (const auto& [id, key] : other.all)
    if (key.revoked() || !all.contains(id)) all[id] = key;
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
  }
}

}  // namespace cairn

// The list of client keys in the cluster map (cairn-keys(7)). It does not contain the secrets with
// which clients connect. A revoked key stays in the list, so that a merge with an older list cannot
// make the key valid again. A plain value.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/crypto/ciphers.h"
#include "common/wire/credential.h"

namespace cairn {

// The holder of a *user key* has the permissions of this user (cairn-user-keys(7)).
struct KeyUser {
  static constexpr size_t kMaxGroups = 256;

  uint32_t uid = 0;
  std::vector<uint32_t> groups;  // the first is the primary group
  bool operator==(const KeyUser&) const = default;

  [[nodiscard]] bool inGroup(uint32_t gid) const;
  // Errors: kInvalid for root, for the id -1, or for too few or too many groups.
  [[nodiscard]] Result<void> check() const;
  static KeyUser read(schema::KeyUser::Reader in);
  void write(schema::KeyUser::Builder out) const;
};

// When and from where a key may be used. types.capnp describes the fields.
struct KeyTerms {
  int64_t expiresNs = 0;
  std::vector<std::string> networks = {};
  int64_t changedNs = 0;
  bool operator==(const KeyTerms&) const = default;

  static KeyTerms read(schema::KeyTerms::Reader in);
  void write(schema::KeyTerms::Builder out) const;
};

// kWrite includes kRead.
enum class DataAccess : uint8_t { kNone, kRead, kWrite };

struct ClientKey {
  KeyId id;
  std::string name;
  KeyRole role = KeyRole::READ_ONLY;
  int64_t createdNs = 0;
  int64_t revokedNs = 0;  // 0: valid
  // These two are set only for a confined key. Only servers know `permitSecret`. This secret is not
  // derived from the cluster's key. So the permits of open files stay valid when the cluster's key
  // is replaced.
  InodeId realm = {};
  std::optional<Secret> permitSecret = {};
  KeyUser user = {};  // only if isOfUser()
  KeyTerms terms = {};
  bool operator==(const ClientKey&) const = default;

  [[nodiscard]] bool revoked() const { return revokedNs != 0; }
  [[nodiscard]] bool confined() const { return Credential{id, role}.confined(); }
  [[nodiscard]] bool isOfUser() const { return Credential{id, role}.isOfUser(); }
  // A keyed hash that only servers can compute. Each kind of permit or pass must hash a different
  // number of words, so that a hash made for one purpose is not valid for another.
  // This function and the next two require `permitSecret`.
  [[nodiscard]] uint64_t sign(std::initializer_list<uint64_t> words) const;
  // Returns the permit for the chunk. A client with this key must send the permit to the OSD in
  // order to use the chunk. `access` matters only for a user key.
  [[nodiscard]] uint64_t permitFor(PoolId pool, ChunkId chunk, DataAccess access) const;
  [[nodiscard]] DataAccess accessBy(uint64_t permit, PoolId pool, ChunkId chunk) const;
  // Sets `permitSecret` if `bytes` has the right size.
  void takePermitSecret(std::string_view bytes);
};

struct ClientKeys {
  static constexpr size_t kMaxKeys = 2048;
  static constexpr size_t kLongestName = 63;

  std::map<KeyId, ClientKey> all;

  [[nodiscard]] const ClientKey* find(KeyId id) const;
  // Null if no valid key has this name.
  [[nodiscard]] const ClientKey* validNamed(std::string_view name) const;
  // For servers. Id 0, the cluster's key, always passes. Errors: kAccess if the key is revoked or
  // unknown. A confined key counts as unknown if it lacks `realm` or `permitSecret`. A user key
  // counts as unknown if `user.groups` is empty.
  [[nodiscard]] Result<void> checkValid(KeyId id) const;
  // Adds the keys, the revocations and the newer terms of `other`.
  void merge(const ClientKeys& other);

  // Errors: kInvalid.
  static Result<void> checkName(std::string_view name);
  static ClientKeys read(schema::ClusterMap::Reader map);
  void write(schema::ClusterMap::Builder map) const;
};

}  // namespace cairn

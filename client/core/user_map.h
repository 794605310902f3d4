// Translates the ids of users and groups between the cluster and a machine with a user key
// (cairn-user-keys(7)). The key's user and the local user swap their ids, and so do their primary
// groups. So each function works in both directions, and different ids stay different. A plain
// value.
#pragma once

#include <array>
#include <string>

#include "client/core/caller.h"
#include "common/cluster/client_keys.h"

namespace cairn::client {

class UserMap {
 public:
  UserMap() = default;  // without a user key: no id is translated
  UserMap(const KeyUser& user, LocalUser local);
  // The whole state: the user's id in the cluster and on this machine, then the group's ids.
  using Ids = std::array<uint32_t, 4>;
  explicit UserMap(const Ids& ids) : uids_{ids[0], ids[1]}, gids_{ids[2], ids[3]} {}
  [[nodiscard]] Ids ids() const { return {uids_.cluster, uids_.local, gids_.cluster, gids_.local}; }

  [[nodiscard]] bool hasUser() const { return uids_.cluster != 0; }
  // True if `uid` is the local id of the key's user.
  [[nodiscard]] bool isUser(uint32_t uid) const { return hasUser() && uid == uids_.local; }
  // With a user key, fails with kAccess unless the caller is the key's user or root. Call this
  // where the kernel's check would let another user act in the name of the key's user.
  [[nodiscard]] Result<void> checkActsAsUser(const Caller& caller) const;

  [[nodiscard]] uint32_t uid(uint32_t id) const { return uids_(id); }
  [[nodiscard]] uint32_t gid(uint32_t id) const { return gids_(id); }
  // If the xattr `name` is an ACL, translates its ids. Returns other values unchanged.
  [[nodiscard]] std::string xattr(std::string_view name, std::string value) const;

 private:
  struct Swap {
    uint32_t cluster = 0, local = 0;
    uint32_t operator()(uint32_t id) const {
      return id == cluster ? local : id == local ? cluster : id;
    }
  };
  Swap uids_, gids_;
};

}  // namespace cairn::client

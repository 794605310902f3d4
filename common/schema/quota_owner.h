// Identifies the user or group that a quota belongs to (cairn-quota(7)). Converts this owner to
// text, and to and from its Cap'n Proto form.
#pragma once

#include <compare>
#include <cstdint>
#include <string>

#include "common/schema/kj_fix.h"
#include "common/schema/mds.capnp.h"

namespace cairn {

struct QuotaOwner {
  // The numbers are stored, and equal those of the schema's union.
  enum class Kind : uint32_t { kUser, kGroup, kDefaultUser, kDefaultGroup };

  Kind kind = Kind::kUser;
  uint32_t id = 0;  // 0 for a default

  static QuotaOwner user(uint32_t uid) { return {Kind::kUser, uid}; }
  static QuotaOwner group(uint32_t gid) { return {Kind::kGroup, gid}; }

  [[nodiscard]] bool known() const { return kind <= Kind::kDefaultGroup; }
  [[nodiscard]] bool isUser() const { return kind == Kind::kUser || kind == Kind::kDefaultUser; }
  [[nodiscard]] bool isDefault() const { return kind >= Kind::kDefaultUser; }
  [[nodiscard]] bool isRoot() const { return !isDefault() && id == 0; }
  [[nodiscard]] QuotaOwner defaults() const {
    return {isUser() ? Kind::kDefaultUser : Kind::kDefaultGroup};
  }
  [[nodiscard]] std::string type() const { return isUser() ? "user" : "group"; }
  // "user 1000" or "default group".
  [[nodiscard]] std::string text() const {
    return isDefault() ? "default " + type() : type() + " " + std::to_string(id);
  }
  auto operator<=>(const QuotaOwner&) const = default;

  // If `in` has a kind that a newer program has added, the result's known() returns false.
  static QuotaOwner read(schema::QuotaOwner::Reader in) {
    if (in.isUser()) return user(in.getUser());
    if (in.isGroup()) return group(in.getGroup());
    return {static_cast<Kind>(in.which())};
  }
  void write(schema::QuotaOwner::Builder out) const {
    switch (kind) {
      case Kind::kUser:
        return out.setUser(id);
      case Kind::kGroup:
        return out.setGroup(id);
      case Kind::kDefaultUser:
        return out.setDefaultUser();
      case Kind::kDefaultGroup:
        return out.setDefaultGroup();
    }
  }
};

}  // namespace cairn

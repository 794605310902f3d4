// A path in a key-value view. Directories before the key add conditions or a TTL to a write:
//   path := (".if/" KEY "=" VERSION "/" | ".ttl/" TIME "/")* KEY
#pragma once

#include "client/views/kv/keys.h"

namespace cairn::client::views::kv {

struct KeyPath {
  struct Condition {
    std::string key;
    uint64_t version;  // 0: the key must be absent
  };
  std::vector<Condition> conditions;
  std::optional<uint64_t> ttlMs;
  std::optional<std::string> key;  // null: the path is a directory

  // Errors: kNotFound if the path does not have the form above, or KEY begins with a dot;
  // kNameTooLong; kInvalid for a wrong name, condition or time.
  static Result<KeyPath> parse(std::string_view path);

  // Errors: kStale if a condition does not hold; the message names the condition.
  Task<Result<void>> check(Keys& keys) const;
  // The `expiresMs` argument for Keys::put(): now plus `ttlMs`, or null if the path has no TTL.
  [[nodiscard]] std::optional<uint64_t> expiry(const Keys& keys) const;
};

}  // namespace cairn::client::views::kv

// A path in a key-value view. Prefixes before the key add conditions or a time to live (TTL) to a
// write:
//   path := (".if/" KEY "=" VERSION "/" | ".ttl/" TIME "/")* KEY
// For example, a write to .if/a=7/.ttl/30s/b sets b for 30 s, but only if a has version 7.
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
  std::optional<std::string> key;  // null: the path ends before KEY, so it names a directory

  // Errors:
  //   - kNotFound: the path does not have the form above, or the final KEY begins with a dot.
  //   - kNameTooLong: the final KEY is too long for a file name.
  //   - kInvalid: a condition or a TIME is malformed, or KEY has a needless escape sequence. For
  //     example, "a%2Eb" is invalid, because a dot is escaped only at the start (names.h).
  static Result<KeyPath> parse(std::string_view path);

  // Errors: kStale if a condition does not hold; the message names the condition.
  Task<Result<void>> check(Keys& keys) const;
  // Returns the `expiresMs` argument for Keys::put(): the transaction's time plus `ttlMs`, or null
  // if the path has no TTL.
  [[nodiscard]] std::optional<uint64_t> expiry(const Keys& keys) const;
};

}  // namespace cairn::client::views::kv

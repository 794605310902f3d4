#include "client/views/kv/key_path.h"

#include "client/views/kv/names.h"

namespace cairn::client::views::kv {

Result<KeyPath> KeyPath::parse(std::string_view path) {
  KeyPath parsed;
  while (!path.empty()) {
    const std::string_view name = takeName(path), argument = takeName(path);
    if (name != ".if" && name != ".ttl") {
      if (name.starts_with('.') || !argument.empty()) return fail(Errc::kNotFound);
      if (name.size() > kMaxNameBytes) return fail(Errc::kNameTooLong);
      parsed.key = keyOf(name);
      if (!parsed.key) return fail(Errc::kInvalid, "the name has an unnecessary escape sequence");
    } else if (argument.empty()) {
      break;
    } else if (name == ".ttl") {
      parsed.ttlMs = parseTtlMs(argument);
      if (!parsed.ttlMs) return fail(Errc::kInvalid, "write a time such as .ttl/30s");
    } else {
      const size_t equal = argument.rfind('=');
      auto key = keyOf(argument.substr(0, equal));
      const auto version = parseUnsigned(argument.substr(equal + 1));
      if (equal == std::string_view::npos || !key || !version)
        return fail(Errc::kInvalid, "write a condition as .if/KEY=VERSION");
      parsed.conditions.push_back({std::move(*key), *version});
    }
  }
  return parsed;
}

Task<Result<void>> KeyPath::check(Keys& keys) const {
  for (const Condition& condition : conditions) {
    auto info = co_await keys.find(condition.key);
    CO_TRY(info);
    if (info->version != condition.version)
      co_return fail(Errc::kStale, fileNameOf(condition.key) + " has version " +
                                       std::to_string(info->version) + ", not " +
                                       std::to_string(condition.version));
  }
  co_return {};
}

std::optional<uint64_t> KeyPath::expiry(const Keys& keys) const {
  if (!ttlMs) return std::nullopt;
  return keys.transaction.nowMs() + *ttlMs;
}

}  // namespace cairn::client::views::kv

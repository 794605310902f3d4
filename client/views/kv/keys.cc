#include "client/views/kv/keys.h"

#include <xxhash.h>

#include "client/views/kv/feed.h"
#include "client/views/kv/feed_text.h"
#include "client/views/kv/names.h"

namespace cairn::client::views::kv {

namespace {

constexpr char kTotalsKey = '#', kInfoPrefix = 'k', kValuePrefix = 'v', kExpiryPrefix = 'e';

// Sorted by hash, so that the cursor of a listing is a number. It has 53 bits, because some Redis
// clients keep it in a double.
std::string infoKey(std::string_view key) {
  return orderedKey(kInfoPrefix, XXH3_64bits(key.data(), key.size()) >> 11, key);
}

}  // namespace

Result<void> checkKeyValue(std::string_view key, std::string_view value) {
  if (key.empty() || fileNameOf(key).size() > kMaxNameBytes)
    return fail(Errc::kInvalid, "a key must have 1 to 255 bytes as a file name; a slash takes 3");
  if (value.size() > kMaxValueBytes)
    return fail(Errc::kTooBig, "the value is larger than 1 MiB: store it in an ordinary file");
  return {};
}

Task<Result<Keys>> Keys::of(Transaction& transaction) {
  auto bytes = co_await transaction.get({kTotalsKey});
  CO_TRY(bytes);
  storage::Decoder in(*bytes);
  co_return Keys{transaction, in.varint(), in.varint()};
}

void Keys::saveTotals() {
  transaction.put({kTotalsKey}, packNumbers({count_, nextExpiryMs_}));
}

KeyInfo Keys::visibleInfo(std::string_view bytes) const {
  storage::Decoder in(bytes);
  const KeyInfo info{in.varint(), in.varint(), in.varint(), in.varint()};
  return info.expiresMs != 0 && info.expiresMs <= hiddenUntilMs_ ? KeyInfo{} : info;
}

Task<Result<KeyInfo>> Keys::find(std::string key) {
  auto bytes = co_await transaction.get(infoKey(key));
  CO_TRY(bytes);
  co_return visibleInfo(*bytes);
}

Task<Result<std::optional<std::string>>> Keys::value(std::string key) {
  auto bytes = co_await transaction.get(kValuePrefix + key);
  CO_TRY(bytes);
  if (bytes->empty() || hiddenUntilMs_ != 0) {
    auto info = co_await find(std::move(key));
    CO_TRY(info);
    if (!info->exists()) co_return std::nullopt;
  }
  co_return std::move(*bytes);
}

Task<Result<KeyPage>> Keys::page(uint64_t cursor, size_t limit) {
  constexpr size_t kMaxListedInStep = 200'000, kLeastPageCost = 1000;
  if (listed_ >= kMaxListedInStep)
    co_return fail(Errc::kTooBig, "too many listings at once: send them one by one");
  listed_ += std::max<size_t>(kLeastPageCost, std::min<uint64_t>(limit, count_));
  // Keys with one hash must be on one page.
  for (size_t wanted = limit + 1;;) {
    auto found = co_await transaction.scan({kInfoPrefix}, orderedKey(kInfoPrefix, cursor), wanted);
    CO_TRY(found);
    const bool last = found->size() < wanted;
    KeyPage page;
    if (!last) page.cursor = splitOrderedKey(found->rbegin()->first).first;
    for (const auto& [stored, info] : *found) {
      auto [hash, key] = splitOrderedKey(stored);
      if ((last || hash != page.cursor) && visibleInfo(info).exists())
        page.keys.push_back(std::move(key));
    }
    if (last || !page.keys.empty()) co_return page;
    if (std::exchange(cursor, page.cursor) == page.cursor) wanted *= 2;
  }
}

Task<Result<uint64_t>> Keys::announce(const char* operation, const std::string& key,
                                      uint64_t expiresMs) {
  std::string fields =
      std::string("\"op\":\"") + operation + "\",\"name\":" + jsonString(fileNameOf(key));
  if (expiresMs != 0) fields += ",\"expires\":" + jsonTime(expiresMs);
  return kChanges.append(transaction, std::move(fields));
}

void Keys::replace(const std::string& key, const KeyInfo& before, const KeyInfo& after) {
  if (after.exists())
    transaction.put(infoKey(key), packNumbers({after.version, after.sizeBytes, after.writtenMs,
                                               after.expiresMs}));
  else
    transaction.erase(infoKey(key));
  if (before.expiresMs != 0) transaction.erase(orderedKey(kExpiryPrefix, before.expiresMs, key));
  if (after.expiresMs != 0) {
    transaction.put(orderedKey(kExpiryPrefix, after.expiresMs, key), kPresent);
    if (!mayExpire(after.expiresMs)) nextExpiryMs_ = after.expiresMs;
  }
  count_ = count_ + after.exists() - before.exists();
  saveTotals();
}

Task<Result<uint64_t>> Keys::put(std::string key, std::string value,
                                 std::optional<uint64_t> expiresMs) {
  CO_TRY(checkKeyValue(key, value));
  auto before = co_await find(key);
  CO_TRY(before);
  const uint64_t expires = expiresMs.value_or(before->expiresMs);
  auto version = co_await announce("put", key, expires);
  CO_TRY(version);
  replace(key, *before, {*version, value.size(), transaction.nowMs(), expires});
  if (value.empty())
    transaction.erase(kValuePrefix + key);
  else
    transaction.put(kValuePrefix + key, std::move(value));
  co_return version;
}

Task<Result<bool>> Keys::setExpiry(std::string key, uint64_t expiresMs) {
  auto before = co_await find(key);
  CO_TRY(before);
  if (!before->exists()) co_return false;
  CO_TRY(co_await announce("ttl", key, expiresMs));
  KeyInfo after = *before;
  after.expiresMs = expiresMs;
  replace(key, *before, after);
  co_return true;
}

Task<Result<bool>> Keys::drop(std::string key, const char* operation) {
  auto before = co_await find(key);
  CO_TRY(before);
  if (!before->exists()) co_return false;
  CO_TRY(co_await announce(operation, key, 0));
  replace(key, *before, {});
  transaction.erase(kValuePrefix + key);
  co_return true;
}

Task<Result<void>> Keys::expire() {
  constexpr size_t kMaxExpiredKeys = 1000;
  // The scan begins at the bound, and so skips the erasures of earlier calls.
  std::string from = orderedKey(kExpiryPrefix, nextExpiryMs_);
  for (size_t expired = 0;; ++expired) {
    auto next = co_await transaction.scan({kExpiryPrefix}, from, 1);
    CO_TRY(next);
    nextExpiryMs_ = next->empty() ? 0 : splitOrderedKey(next->begin()->first).first;
    if (!mayExpire(transaction.nowMs()) || expired == kMaxExpiredKeys) break;
    from = next->begin()->first;
    CO_TRY(co_await drop(splitOrderedKey(from).second, "expire"));
  }
  saveTotals();
  co_return {};
}

}  // namespace cairn::client::views::kv

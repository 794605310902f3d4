// The keys of a key-value view inside one transaction. Each change adds a numbered line to the
// view's *feed*, the file `.changes.jsonl` (feed.h). One reactor thread.
#pragma once

#include "client/views/kv/transaction.h"

namespace cairn::client::views::kv {

inline constexpr size_t kMaxValueBytes = 1 * kMiB;

struct KeyInfo {
  // The number of the feed line that records the key's last write. 0 if the key is absent.
  uint64_t version = 0;
  uint64_t sizeBytes = 0, writtenMs = 0;
  uint64_t expiresMs = 0;  // 0: never
  [[nodiscard]] bool exists() const { return version != 0; }
  bool operator==(const KeyInfo&) const = default;
};

struct KeyPage {
  std::vector<std::string> keys;
  uint64_t cursor = 0;  // where the next page starts; 0 if this page is the last
};

// Errors: kInvalid or kTooBig if a view cannot hold this key and value.
Result<void> checkKeyValue(std::string_view key, std::string_view value);

class Keys {
 public:
  static Task<Result<Keys>> of(Transaction& transaction);

  Transaction& transaction;

  [[nodiscard]] uint64_t count() const { return count_; }
  Task<Result<KeyInfo>> find(std::string key);
  Task<Result<std::optional<std::string>>> value(std::string key);
  // Returns one page of a listing, with about `limit` keys. A listing starts at cursor 0. A key
  // that exists during the whole listing appears on exactly one page.
  // Errors: kTooBig once the transaction has listed 200,000 keys. This limit exists because a long
  // transaction may block all writers. Each page counts as at least 1,000 keys toward the limit.
  Task<Result<KeyPage>> page(uint64_t cursor, size_t limit);

  // Returns the key's new version. If `expiresMs` is null, the key keeps its expiry time.
  Task<Result<uint64_t>> put(std::string key, std::string value, std::optional<uint64_t> expiresMs);
  // Keeps the key's version. Returns false if the key is absent.
  Task<Result<bool>> setExpiry(std::string key, uint64_t expiresMs);
  // Returns false if the key is absent.
  Task<Result<bool>> remove(std::string key) { return drop(std::move(key), "delete"); }

  // A result of false guarantees that no key expires at or before `timeMs`. A result of true means
  // that some key might expire by then.
  [[nodiscard]] bool mayExpire(uint64_t timeMs) const {
    return nextExpiryMs_ != 0 && nextExpiryMs_ <= timeMs;
  }
  // Removes a bounded number of expired keys.
  Task<Result<void>> expire();
  // Makes find(), value() and page() skip expired keys. Call it when the pool is full,
  // because expire() then cannot store its removals.
  void hideExpired() { hiddenUntilMs_ = transaction.nowMs(); }

 private:
  Keys(Transaction& t, uint64_t count, uint64_t nextExpiryMs)
      : transaction(t), count_(count), nextExpiryMs_(nextExpiryMs) {}
  [[nodiscard]] KeyInfo visibleInfo(std::string_view bytes) const;
  Task<Result<bool>> drop(std::string key, const char* operation);
  Task<Result<uint64_t>> announce(const char* operation, const std::string& key,
                                  uint64_t expiresMs);
  void replace(const std::string& key, const KeyInfo& before, const KeyInfo& after);
  void saveTotals();

  uint64_t count_;
  uint64_t nextExpiryMs_;  // no key expires before this time; 0: no key has an expiry time
  uint64_t hiddenUntilMs_ = 0;
  size_t listed_ = 0;
};

}  // namespace cairn::client::views::kv

// A transaction on a SortedMap. The transaction buffers changes until they are stored. A read
// through the transaction sees the map with the buffered changes applied. The reads and changes of
// one caller form a *step*. A *turn* is a batch of steps that share one Transaction object and are
// stored together (store.h). One reactor thread.
#pragma once

#include "client/views/kv/sorted_map.h"
#include "client/views/storage/coding.h"

namespace cairn::client::views::kv {

// A key that sorts by `number`, then by `rest`.
inline std::string orderedKey(char prefix, uint64_t number, std::string_view rest = {}) {
  std::string key(1, prefix);
  storage::putOrdered(key, number);
  return key.append(rest);
}
inline std::pair<uint64_t, std::string> splitOrderedKey(std::string_view key) {
  storage::Decoder in(key.substr(1));
  return {in.ordered<uint64_t>(), std::string(in.rest())};
}

inline std::string packNumbers(std::initializer_list<uint64_t> numbers) {
  std::string bytes;
  for (const uint64_t number : numbers) storage::putVarint(bytes, number);
  return bytes;
}

// A placeholder value, for entries whose key holds all the information.
inline constexpr const char* kPresent = "1";

class Transaction {
 public:
  Transaction(SortedMap& map, uint64_t nowMs) : map_(map), nowMs_(nowMs) {}

  // The time on the MDS when the transaction began.
  [[nodiscard]] uint64_t nowMs() const { return nowMs_; }

  // Empty if the key is absent.
  Task<Result<std::string>> get(std::string key) {
    for (const Entries* layer : {&step_, &accepted_})
      if (const auto found = layer->find(key); found != layer->end()) co_return found->second;
    co_return co_await map_.get(std::move(key));
  }

  // Returns the first `limit` entries whose keys begin with `prefix` and sort at or after `from`.
  // Requires: the last byte of `prefix` is ASCII.
  Task<Result<Entries>> scan(const std::string& prefix, const std::string& from, size_t limit) {
    std::string end = prefix;
    ++end.back();
    return map_.scan(std::max(prefix, from), std::move(end), limit, {&accepted_, &step_});
  }

  // An empty `value` erases the key, so empty values cannot be stored.
  void put(std::string key, std::string value) {
    stepBytes_ += key.size() + value.size() + kLengthBytes;
    step_.insert_or_assign(std::move(key), std::move(value));
  }
  void erase(std::string key) { put(std::move(key), {}); }
  // Keeps the changes that the current step has made so far, even if the step fails later.
  void keepChanges() { endStep(true); }

  // An upper bound for the size of the current step's changes.
  [[nodiscard]] size_t stepBytes() const { return stepBytes_; }
  [[nodiscard]] Result<void> checkSize() const {
    if (stepBytes_ <= 10 * kMiB) return {};
    return fail(Errc::kTooBig, "the changes take more than 10 MiB in the log: split them");
  }

 private:
  friend class Store;
  static constexpr size_t kLengthBytes = 6;

  void endStep(bool keep) {
    if (keep) {
      accepted_.merge(step_);
      for (auto& [key, value] : step_) accepted_[key] = std::move(value);
      acceptedBytes_ += stepBytes_;
    }
    step_.clear();
    stepBytes_ = 0;
  }

  SortedMap& map_;
  const uint64_t nowMs_;
  // `accepted_` holds the changes that this turn has kept so far. `step_` holds the changes of the
  // current step.
  Entries accepted_, step_;
  size_t acceptedBytes_ = 0, stepBytes_ = 0;
};

}  // namespace cairn::client::views::kv

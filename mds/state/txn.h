// Buffers the database changes of the commands applied since the last commit(). Reads see these
// changes. commit() writes them as one atomic batch, and rollback() undoes the changes of a failed
// command. One thread. The state machine owns one Txn for its whole life.
//
// Nothing is durable before Kv::sync().
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/kv/kv.h"
#include "mds/state/point_cache.h"

namespace cairn::mds {

class Txn {
 public:
  // `kv` must outlive this object.
  Txn(Kv& kv, size_t cacheBytes) : kv_(kv), cache_(cacheBytes) {}

  // nullopt: no such key.
  Result<std::optional<std::string>> get(std::string_view key);
  void put(std::string key, std::string value);
  void del(std::string key);
  // Calls `visit` for each key that starts with `prefix` and is not below `from`, in order. `from`
  // is a whole key, including the prefix. Stops when `visit` returns false. `visit` must not change
  // the transaction; make any changes after scan() has returned.
  using Visit = std::function<bool(std::string_view key, std::string_view value)>;
  Result<void> scan(std::string_view prefix, std::string_view from, const Visit& visit);

  // rollback() undoes all puts and deletes since mark().
  void mark() { undo_.clear(); }
  void rollback();
  // Writes the batch. After a failure the transaction is unusable.
  Result<void> commit(bool durable = false);
  // The bytes of all keys and values changed since the last commit(), including changes that were
  // later overwritten.
  [[nodiscard]] size_t changedBytes() const { return changedBytes_; }

  // The first database failure, if any. After a failure, the results of all calls are invalid.
  [[nodiscard]] const std::optional<Error>& failure() const { return failure_; }

 private:
  using Value = std::optional<std::string>;  // nullopt: deleted
  using Pending = std::map<std::string, Value, std::less<>>;
  struct Undo {
    Pending::iterator entry;
    bool existed;
    Value before;
  };

  void change(std::string key, Value value);
  Error failed(Error error);

  Kv& kv_;
  PointCache cache_;
  Pending pending_;
  size_t changedBytes_ = 0;
  std::vector<Undo> undo_;
  std::optional<Error> failure_;
};

// Calls `visit` for each key that starts with `prefix`, and stops at its first error.
Result<void> eachRecord(
    Txn& txn, std::string_view prefix,
    const std::function<Result<void>(std::string_view, std::string_view)>& visit);

}  // namespace cairn::mds

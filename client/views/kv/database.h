// The data of one key-value view. Used by the mount and by the Redis gateway.
//
// An expired key exists until its removal is written to the store's log. Each reader and writer
// compares the expiry time with its estimate of the MDS's clock. The first reader or writer that
// finds the key expired writes the removal, and every mount then sees that removal. So all mounts
// see the same keys, even if their estimates differ. In two cases a reader cannot write the
// removal:
//  - The store is read-only. The reader then still sees the key.
//  - The pool is full. The reader then judges by its own estimate, and treats the key as absent.
//    Only Keys::count() still includes the key.
//
// One reactor thread. Call close() before the object is destroyed.
#pragma once

#include "client/views/kv/keys.h"
#include "client/views/kv/store.h"

namespace cairn::client::views::kv {

class Database {
 public:
  using Step = std::function<Task<Result<void>>(Keys&)>;

  // `state`: the hidden directory of the view.
  Database(Env& env, Filesystem& fs, InodeId state, Maker owner)
      : store_(env, fs, state, std::move(owner)) {}

  // read(), write() and query() give the same guarantees as Store's methods of the same names.
  Task<Result<void>> read(Step step);
  Task<Result<void>> write(Step step);
  template <class T>
  Task<Result<T>> query(std::function<Task<Result<T>>(Keys&)> step) {
    T result{};
    CO_TRY(co_await read([&](Keys& keys) { return Store::assign(step(keys), result); }));
    co_return result;
  }

  Store& store() { return store_; }
  Task<void> close() { return store_.close(); }

 private:
  Store store_;
};

}  // namespace cairn::client::views::kv

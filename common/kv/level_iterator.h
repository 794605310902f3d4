// Adapts LevelDB's iterators and errors to Kv. Private to common/kv.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/result.h"
#include "common/kv/kv.h"
#include "leveldb/iterator.h"
#include "leveldb/slice.h"
#include "leveldb/status.h"

namespace cairn {

inline leveldb::Slice slice(std::string_view s) {
  return {s.data(), s.size()};
}
inline std::string_view view(const leveldb::Slice& s) {
  return {s.data(), s.size()};
}

Errc codeOf(const leveldb::Status& status);
// An error message includes `path`, the database or file concerned.
Result<void> resultOf(const leveldb::Status& status, const std::string& path);

class LevelKvIterator final : public KvIterator {
 public:
  LevelKvIterator(std::unique_ptr<leveldb::Iterator> it, std::string path)
      : it_(std::move(it)), path_(std::move(path)) {}
  void seek(std::string_view key) override { it_->Seek(slice(key)); }
  void seekLast() override { it_->SeekToLast(); }
  void next() override { it_->Next(); }
  void prev() override { it_->Prev(); }
  [[nodiscard]] bool valid() const override { return it_->Valid(); }
  [[nodiscard]] std::string_view key() const override { return view(it_->key()); }
  [[nodiscard]] std::string_view value() const override { return view(it_->value()); }
  [[nodiscard]] Result<void> status() const override { return resultOf(it_->status(), path_); }

 private:
  std::unique_ptr<leveldb::Iterator> it_;
  std::string path_;
};

}  // namespace cairn

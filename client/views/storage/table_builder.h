// Writes an immutable sorted table. If the table is never added to a manifest (the list of a view's
// tables), ManifestFile::removeLeftovers() later removes the table's file. One reactor thread, one
// call at a time.
#pragma once

#include "client/views/storage/manifest.h"
#include "client/views/storage/table_format.h"

namespace cairn::client::views::storage {

class TableBuilder {
 public:
  explicit TableBuilder(Files& files) : files_(files), id_(files.env.random.next()) {}

  // Requires: each key is greater than the previous key. Tables::get() uses a Bloom filter, but
  // cursors do not. If only cursors will read this key, set `forGet` to false; the key then takes
  // no room in the filter.
  void add(std::string_view key, std::string_view value, bool forGet = true);
  // When full() is true, call drain(). It writes the buffered pages to the file, which bounds the
  // memory in use.
  [[nodiscard]] bool full() const { return unwritten_.size() >= kMiB; }
  Task<Result<void>> drain();
  // The table is durable when this completes.
  Task<Result<void>> finish();

  [[nodiscard]] TableId id() const { return id_; }
  // The size of the file so far; exact after finish().
  [[nodiscard]] uint64_t sizeBytes() const { return written_ + unwritten_.size(); }

 private:
  void endPage();

  Files& files_;
  const TableId id_;
  FilePtr file_;
  PageBuilder page_, index_;
  std::vector<uint64_t> hashes_;
  std::string unwritten_;
  uint64_t written_ = 0;
};

}  // namespace cairn::client::views::storage

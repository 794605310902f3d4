// Writes an immutable sorted table. If the table is never added to a manifest,
// ManifestFile::removeLeftovers() later removes its file. One reactor thread, one call at a time.
#pragma once

#include "client/views/storage/manifest.h"
#include "client/views/storage/table_format.h"

namespace cairn::client::views::storage {

class TableBuilder {
 public:
  explicit TableBuilder(Files& files) : files_(files), id_(files.env.random.next()) {}

  // Requires: keys ascend strictly. Set `forGet` to false if the key will be read only by cursors,
  // never by Tables::get(). The key then takes no room in the table's Bloom filter.
  void add(std::string_view key, std::string_view value, bool forGet = true);
  // Call drain() when full() is true, to bound the memory.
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

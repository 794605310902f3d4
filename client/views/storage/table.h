// Reads the immutable sorted tables of a view through one cache. Keys and values may contain any
// bytes.
//
// Every operation can fail with kCorrupt, or with kStale if the table was removed. After kStale,
// call SharedLog::follow() to get the newer manifest (the list of current tables), and repeat the
// operation with those tables. One reactor thread.
#pragma once

#include <list>

#include "client/views/storage/manifest.h"
#include "client/views/storage/table_format.h"

namespace cairn::client::views::storage {

class Tables {
 public:
  Tables(Files& files, size_t cacheBytes) : files_(files), cacheBytes_(cacheBytes) {}

  Task<Result<std::optional<std::string>>> get(TableId table, std::string key);
  // Opens the tables in parallel, to speed up later reads. Ignores errors, because the later reads
  // will report them.
  Task<void> preload(std::vector<TableId> ids);
  void setCacheBytes(size_t bytes) { cacheBytes_ = bytes; }

 private:
  friend class TableCursor;
  // A cached page. In a *leaf*, `page` holds entries of the table. In a table's *root*, `page` is
  // the index of the leaves.
  struct Node {
    Page page;
    InodeId ino = {};         // root only
    std::string filter = {};  // root only
    [[nodiscard]] size_t memoryBytes() const;
  };
  using NodePtr = std::shared_ptr<const Node>;
  using Key = std::pair<TableId, size_t>;  // a table, and a page number or kRoot
  using Lru = std::list<std::pair<Key, NodePtr>>;
  static constexpr size_t kRoot = SIZE_MAX;

  Task<Result<NodePtr>> root(TableId table);
  Task<Result<NodePtr>> leaf(TableId table, NodePtr root, size_t number);
  Task<Result<Node>> readRoot(TableId table);
  Task<Result<std::string>> readPlain(InodeId ino, PagePointer pointer);
  NodePtr cached(Key key);
  NodePtr keep(Key key, Node node);

  Files& files_;
  size_t cacheBytes_, usedBytes_ = 0;
  Lru lru_;  // the most recently used node first
  std::map<Key, Lru::iterator> nodes_;
};

// key() and value() require valid(), and their results are valid until the cursor moves.
class TableCursor {
 public:
  TableCursor(Tables& tables, TableId table) : tables_(&tables), table_(table) {}

  // Moves to the first entry whose key is greater than or equal to `key`.
  Task<Result<void>> seek(std::string key);
  Task<Result<void>> next();
  [[nodiscard]] bool valid() const { return leaf_ && entry_ < leaf_->page.size(); }
  [[nodiscard]] std::string_view key() const { return leaf_->page.key(entry_); }
  [[nodiscard]] std::string_view value() const { return leaf_->page.value(entry_); }

 private:
  Task<Result<void>> enter(size_t page);

  Tables* tables_;
  TableId table_;
  Tables::NodePtr root_, leaf_;
  size_t page_ = 0, entry_ = 0;
};

// Reads several tables as one sorted sequence, in which each key appears once. `ids` must list the
// tables from the oldest to the newest.
class MergedCursor {
 public:
  MergedCursor(Tables& tables, std::span<const TableId> ids);

  Task<Result<void>> seek(std::string key);
  Task<Result<void>> next();
  [[nodiscard]] bool valid() const { return !atKey_.empty(); }
  [[nodiscard]] std::string_view key() const { return atKey_.back()->key(); }
  // The value in the newest table that has the key.
  [[nodiscard]] std::string_view value() const { return atKey_.back()->value(); }
  // The cursors of all tables that have the current key, with the oldest table first.
  [[nodiscard]] const std::vector<TableCursor*>& versions() const { return atKey_; }

 private:
  void findLeast();

  std::vector<TableCursor> cursors_;
  std::vector<TableCursor*> atKey_;
};

}  // namespace cairn::client::views::storage

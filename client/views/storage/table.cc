#include "client/views/storage/table.h"

namespace cairn::client::views::storage {

namespace {

std::unexpected<Error> inTable(TableId table, const Error& error) {
  const std::string file = ".cairn/" + tableName(table);
  if (error.code == Errc::kNotFound || error.code == Errc::kStale)
    return fail(Errc::kStale, file + " is missing");
  return fail(error.code, file + ": " + error.message);
}

}  // namespace

size_t Tables::Node::memoryBytes() const {
  constexpr size_t kBookkeepingBytes = 200;
  return page.memoryBytes() + filter.size() + kBookkeepingBytes;
}

Tables::NodePtr Tables::cached(Key key) {
  const auto found = nodes_.find(key);
  if (found == nodes_.end()) return nullptr;
  lru_.splice(lru_.begin(), lru_, found->second);
  return found->second->second;
}

Tables::NodePtr Tables::keep(Key key, Node node) {
  if (NodePtr known = cached(key)) return known;  // read by two callers at once
  usedBytes_ += node.memoryBytes();
  for (; usedBytes_ > cacheBytes_ && !lru_.empty(); lru_.pop_back()) {
    usedBytes_ -= lru_.back().second->memoryBytes();
    nodes_.erase(lru_.back().first);
  }
  lru_.emplace_front(key, std::make_shared<Node>(std::move(node)));
  nodes_.emplace(key, lru_.begin());
  return lru_.front().second;
}

Task<Result<std::string>> Tables::readPlain(InodeId ino, PagePointer pointer) {
  auto stored = co_await files_.read(ino, pointer.offset, pointer.storedBytes);
  CO_TRY(stored);
  co_return loadPage(pointer, std::move(*stored));
}

Task<Result<Tables::Node>> Tables::readRoot(TableId table) {
  auto attr = co_await files_.fs.lookup(files_.directory, tableName(table));
  CO_TRY(attr);
  constexpr uint64_t kSize = sizeof(TableFooter);
  auto end = co_await files_.read(attr->ino, std::max(attr->size, kSize) - kSize, kSize);
  CO_TRY(end);
  const auto footer = Decoder(*end).fixed<TableFooter>();
  if (footer.magic != TableFooter::kMagic || footer.crc != footer.checksum())
    co_return fail(Errc::kCorrupt, "the footer does not match its checksum");
  auto filter = co_await readPlain(attr->ino, footer.filter);
  CO_TRY(filter);
  auto plain = co_await readPlain(attr->ino, footer.index);
  CO_TRY(plain);
  auto index = Page::parse(std::move(*plain));
  CO_TRY(index);
  co_return Node{std::move(*index), attr->ino, std::move(*filter)};
}

Task<Result<Tables::NodePtr>> Tables::root(TableId table) {
  if (NodePtr known = cached({table, kRoot})) co_return known;
  auto node = co_await readRoot(table);
  if (!node) co_return inTable(table, node.error());
  co_return keep({table, kRoot}, std::move(*node));
}

Task<Result<Tables::NodePtr>> Tables::leaf(TableId table, NodePtr root, size_t number) {
  if (NodePtr known = cached({table, number})) co_return known;
  auto plain =
      co_await readPlain(root->ino, Decoder(root->page.value(number)).fixed<PagePointer>());
  if (!plain) co_return inTable(table, plain.error());
  auto page = Page::parse(std::move(*plain));
  if (!page) co_return inTable(table, page.error());
  co_return keep({table, number}, {std::move(*page)});
}

Task<Result<std::optional<std::string>>> Tables::get(TableId table, std::string key) {
  auto top = co_await root(table);
  CO_TRY(top);
  if (!passesFilter((*top)->filter, filterHash(key))) co_return std::nullopt;
  TableCursor cursor(*this, table);
  CO_TRY(co_await cursor.seek(key));
  if (!cursor.valid() || cursor.key() != key) co_return std::nullopt;
  co_return std::string(cursor.value());
}

Task<void> Tables::preload(std::vector<TableId> ids) {
  std::vector<Task<Result<NodePtr>>> roots;
  for (const TableId table : ids)
    if (!cached({table, kRoot})) roots.push_back(root(table));
  if (roots.size() > 1) co_await whenAll(files_.env.reactor, std::move(roots));
}

Task<Result<void>> TableCursor::enter(size_t page) {
  leaf_.reset();
  page_ = page;
  entry_ = 0;
  if (page == root_->page.size()) co_return Result<void>{};
  auto leaf = co_await tables_->leaf(table_, root_, page);
  CO_TRY(leaf);
  leaf_ = std::move(*leaf);
  co_return Result<void>{};
}

Task<Result<void>> TableCursor::seek(std::string key) {
  if (!root_) {
    auto root = co_await tables_->root(table_);
    CO_TRY(root);
    root_ = std::move(*root);
  }
  if (const size_t page = root_->page.lowerBound(key); !leaf_ || page != page_)
    CO_TRY(co_await enter(page));
  if (leaf_) entry_ = leaf_->page.lowerBound(key);
  co_return Result<void>{};
}

Task<Result<void>> TableCursor::next() {
  if (++entry_ == leaf_->page.size()) CO_TRY(co_await enter(page_ + 1));
  co_return Result<void>{};
}

MergedCursor::MergedCursor(Tables& tables, std::span<const TableId> ids) {
  for (const TableId id : ids) cursors_.emplace_back(tables, id);
}

void MergedCursor::findLeast() {
  atKey_.clear();
  for (TableCursor& cursor : cursors_) {
    if (!cursor.valid()) continue;
    const int order = valid() ? cursor.key().compare(key()) : 0;
    if (order < 0) atKey_.clear();
    if (order <= 0) atKey_.push_back(&cursor);
  }
}

Task<Result<void>> MergedCursor::seek(std::string key) {
  for (TableCursor& cursor : cursors_) CO_TRY(co_await cursor.seek(key));
  findLeast();
  co_return Result<void>{};
}

Task<Result<void>> MergedCursor::next() {
  for (TableCursor* cursor : atKey_) CO_TRY(co_await cursor->next());
  findLeast();
  co_return Result<void>{};
}

}  // namespace cairn::client::views::storage

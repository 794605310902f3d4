#include "client/views/storage/table_builder.h"

namespace cairn::client::views::storage {

namespace {
constexpr size_t kTablePageBytes = 8 * kKiB;
}

void TableBuilder::add(std::string_view key, std::string_view value, bool forGet) {
  CAIRN_ASSERT(key > page_.lastKey() || page_.size() + index_.size() == 0, "keys must ascend");
  page_.add(key, value);
  if (forGet) hashes_.push_back(filterHash(key));
  if (page_.size() >= kTablePageBytes) endPage();
}

void TableBuilder::endPage() {
  std::string pointer;
  putFixed(pointer, storePage(page_.take(), sizeBytes(), unwritten_));
  index_.add(page_.lastKey(), pointer);
}

Task<Result<void>> TableBuilder::drain() {
  if (!file_) {
    auto made = co_await files_.create(tableName(id_));
    CO_TRY(made);
    file_ = std::move(*made);
  }
  CO_TRY(co_await files_.write(file_, written_, unwritten_));
  written_ += std::exchange(unwritten_, {}).size();
  co_return Result<void>{};
}

Task<Result<void>> TableBuilder::finish() {
  if (page_.size() != 0) endPage();
  TableFooter footer;
  footer.filter = storePage(makeFilter(hashes_), sizeBytes(), unwritten_);
  footer.index = storePage(index_.take(), sizeBytes(), unwritten_);
  footer.crc = footer.checksum();
  putFixed(unwritten_, footer);
  CO_TRY(co_await drain());
  const FilePtr file = std::move(file_);
  co_return co_await files_.fs.fsync(file->handle);
}

}  // namespace cairn::client::views::storage

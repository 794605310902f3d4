#include "client/views/timeseries/run.h"

namespace cairn::client::views::timeseries {

Task<Result<void>> RunWriter::add(Column column, std::span<const Point> points) {
  if (!points.empty()) ++run_.columns;
  for (size_t at = 0; at < points.size(); at += kMaxChunkPoints) {
    page_.add(column, points.subspan(at, std::min(kMaxChunkPoints, points.size() - at)));
    if (page_.full()) CO_TRY(co_await endPage());
  }
  co_return Result<void>{};
}

Task<Result<void>> RunWriter::endPage() {
  constexpr uint64_t kIndexBytesPerPage = 128;  // an upper bound, with the footer
  const Column last = page_.lastColumn();
  const std::string page = page_.take();
  if (block_ && block_->sizeBytes() + page.size() + (pages_ + 1) * kIndexBytesPerPage > blockBytes_)
    CO_TRY(co_await endBlock());
  if (!block_) run_.blocks.push_back({.table = block_.emplace(files_).id()});
  std::string key;
  storage::putOrdered(key, last);
  storage::putOrdered(key, pages_++);
  block_->add(key, page, false);
  run_.blocks.back().lastColumn = last;
  if (block_->full()) CO_TRY(co_await block_->drain());
  co_return Result<void>{};
}

Task<Result<void>> RunWriter::endBlock() {
  CO_TRY(co_await block_->finish());
  run_.blocks.back().sizeBytes = block_->sizeBytes();
  block_.reset();
  pages_ = 0;
  co_return Result<void>{};
}

Task<Result<Run>> RunWriter::finish() {
  if (!page_.empty()) CO_TRY(co_await endPage());
  if (block_) CO_TRY(co_await endBlock());
  co_return std::move(run_);
}

Task<Result<void>> RunReader::advance(Column column) {
  page_.reset();
  std::string key;
  storage::putOrdered(key, column);
  for (; block_ < run_.blocks.size(); ++block_, cursor_.reset()) {
    if (run_.blocks[block_].lastColumn < column) continue;
    if (!cursor_) cursor_.emplace(tables_, run_.blocks[block_].table);
    if (cursor_->valid() && cursor_->key() >= key)
      CO_TRY(co_await cursor_->next());
    else
      CO_TRY(co_await cursor_->seek(key));
    if (!cursor_->valid()) continue;
    page_.emplace(cursor_->value());
    break;
  }
  co_return Result<void>{};
}

Task<Result<void>> RunReader::read(Column column, Points& to) {
  while (block_ < run_.blocks.size()) {
    if (page_) {
      CO_TRY(page_->read(column, to));
      if (!page_->exhausted()) break;
    }
    CO_TRY(co_await advance(column));
  }
  co_return Result<void>{};
}

WindowReader::WindowReader(storage::Tables& tables, std::span<const Run> runs) {
  runs_.reserve(runs.size());
  for (const Run& run : runs) runs_.emplace_back(tables, run);
}

Task<Result<void>> WindowReader::read(SeriesId series, Points& to) {
  to.clear();
  for (RunReader& run : runs_)
    if (!run.hides(series)) CO_TRY(co_await run.read(series, to));
  if (runs_.size() > 1) normalize(to);
  co_return Result<void>{};
}

}  // namespace cairn::client::views::timeseries

#include "client/views/timeseries/open_files.h"

#include "common/logging/log.h"

namespace cairn::client::views::timeseries {

namespace {

// The smallest buffer in which stdio, curl and cat pass on a longer stream.
constexpr size_t kStreamBufferBytes = 4 * kKiB;

class InputFile final : public OpenItem {
 public:
  explicit InputFile(Database& database) : database_(database), writing_(database.env().reactor) {}

  Task<Result<std::string>> read(uint64_t, uint32_t) override { co_return ""; }

  // An unfinished line waits for its rest.
  Task<Result<void>> write(Buffer data) override {
    auto guard = co_await writing_.lock();
    const std::string_view bytes(reinterpret_cast<const char*>(data.data()), data.size());
    // After a failure, some programs repeat the write. stdio discards its buffer and goes on.
    if (const auto failed = std::exchange(failed_, {});
        failed && !bytes.starts_with(failed->head)) {
      rest_.clear();
      cut_ = failed->endsInsideLine;
    }
    std::string text = rest_;
    text.append(bytes);
    const size_t end = text.rfind('\n') + 1;
    // Of a line that is too long, only enough is kept to refuse it.
    std::string rest = text.substr(end, kMaxLineBytes + 2);
    text.resize(end);
    // A program stops at a failed write, and the good lines behind it would be lost. But shells
    // ignore a failed close. So refused lines fail only a write that looks like a whole `echo`.
    const bool wholeInput = !begun_ && rest.empty() && data.size() < kStreamBufferBytes;
    auto taken = co_await take(std::move(text), wholeInput);
    begun_ = true;
    if (taken) {
      rest_ = std::move(rest);
      cut_ = cut_ && end == 0;
    } else {
      const size_t newline = bytes.find('\n');
      failed_ = {std::string(newline == bytes.npos ? bytes : bytes.substr(0, newline + 1)),
                 !bytes.ends_with('\n')};
    }
    co_return taken;
  }

  Result<void> closeError() override {
    if (const size_t n = std::exchange(refused_, 0); n != 0)
      return fail(Errc::kInvalid, std::to_string(n) + " lines were refused: see rejected.jsonl");
    return {};
  }

  [[nodiscard]] bool unsaved() const override { return !rest_.empty(); }

  // A program stops at a failed write. Its last line is then cut, and `up 12` may be `up 1234`.
  Task<void> released() override {
    auto guard = co_await writing_.lock();
    if (rest_.empty() || failed_) co_return;
    if (auto taken = co_await take(rest_, false); !taken)
      database_.env().log.warning("the last line of an input.prom is lost",
                                  {{"reason", taken.error().text()}});
    rest_.clear();
  }

 private:
  // Errors: kInvalid if `wholeInput` is set and all lines are refused; those of the store.
  Task<Result<void>> take(std::string text, bool wholeInput) {
    Batch batch;
    Refusals refusals;
    if (cut_ && !text.empty()) {
      const size_t end = std::min(text.find('\n'), text.size());
      refusals.add(text.substr(0, end), "the start of the line was lost in a failed write");
      text.erase(0, end + 1);
    }
    parseText(text, database_.env().reactor.wallNow() / 1'000'000, batch, refusals);
    const size_t lines = batch.samples().size() + refusals.count;
    auto more = co_await database_.append(std::move(batch));
    CO_TRY(more);
    refusals.add(*more);
    if (refusals.count == 0) co_return Result<void>{};
    co_await database_.ownFiles().report(refusals);
    if (wholeInput && refusals.count == lines)
      co_return fail(Errc::kInvalid, refusals.first.front().reason);
    refused_ += refusals.count;
    co_return Result<void>{};
  }

  struct FailedWrite {
    std::string head;  // up to and including its first newline
    bool endsInsideLine;
  };

  Database& database_;
  AsyncMutex writing_;
  std::string rest_;
  size_t refused_ = 0;
  bool begun_ = false;                 // true after the first write
  bool cut_ = false;                   // true if the start of the current line is lost
  std::optional<FailedWrite> failed_;  // the last write, if it has failed
};

class CompactFile final : public OpenItem {
 public:
  explicit CompactFile(Database& database) : database_(database) {}
  Task<Result<std::string>> read(uint64_t, uint32_t) override { co_return ""; }
  Task<Result<void>> write(Buffer) override { return database_.compact(); }

 private:
  Database& database_;
};

// Sequential reads go on in the part that they have loaded. Any other read, and a read at the end
// of that part, starts from fresh data.
class LinesFile final : public ReadOnlyItem {
 public:
  LinesFile(Database& database, TreePath path)
      : store_(database.store()), path_(std::move(path)), reading_(database.env().reactor) {}

  Task<Result<std::string>> read(uint64_t offset, uint32_t length) override {
    auto guard = co_await reading_.lock();
    if (std::exchange(continuesAt_, {}) != offset) {
      lines_ = {};
      nextPart_ = linesAt_ = 0;
    }
    std::string text;
    while (true) {
      text += lines_.render(offset + text.size() - linesAt_, length - text.size());
      if (text.size() == length || nextPart_ == path_.parts()) break;
      auto next = co_await store_.read(
          [this](Reader& reader) { return linesOf(reader, path_, nextPart_); });
      if (!next && next.error().code == Errc::kNotFound) break;  // the series was removed
      CO_TRY(next);
      linesAt_ += std::exchange(lines_, std::move(*next)).sizeBytes();
      ++nextPart_;
    }
    if (offset + text.size() < linesAt_ + lines_.sizeBytes()) continuesAt_ = offset + text.size();
    co_return text;
  }

 private:
  Store& store_;
  const TreePath path_;
  AsyncMutex reading_;
  Lines lines_;
  uint64_t linesAt_ = 0;  // in the file
  size_t nextPart_ = 0;
  std::optional<uint64_t> continuesAt_;
};

}  // namespace

std::shared_ptr<OpenItem> openInput(Database& database) {
  return std::make_shared<InputFile>(database);
}

std::shared_ptr<OpenItem> openCompact(Database& database) {
  return std::make_shared<CompactFile>(database);
}

std::shared_ptr<OpenItem> openLines(Database& database, TreePath path) {
  return std::make_shared<LinesFile>(database, std::move(path));
}

}  // namespace cairn::client::views::timeseries

#include "mds/audit/archive.h"

#include <algorithm>
#include <ranges>

#include "leveldb/env.h"

namespace cairn::mds {
namespace {
constexpr int64_t kFileSpanUs = 24ll * 3600 * 1'000'000;
// Expiry allows for a clock that is wrong for at most this long.
constexpr int64_t kWrongClockUs = 24ll * 3600 * 1'000'000;
// Expiry looks past this many files with a wrong date. To date a file, all its headers are read.
constexpr int kMostMisdatedFiles = 16;
constexpr size_t kMostSearchProblems = 100;
constexpr char kNoteSuffix[] = ".first";
}  // namespace

Result<void> AuditSearch::look(std::string_view run) {
  auto parts = audit::splitRun(run);
  TRY(parts);
  if (!oldestFirst) std::ranges::reverse(*parts);
  audit::Record record;
  for (std::string_view part : *parts) {
    if (full()) break;
    if (!record.decode(part)) return fail(Errc::kCorrupt, "an audit record is unreadable");
    if (oldestFirst ? record.number < next : record.number > next) continue;
    next = oldestFirst ? record.number + 1 : record.number - 1;
    if (!query.matches(record)) continue;
    audit::appendToRun(found, part);
    --limit;
  }
  return {};
}

std::string AuditArchive::pathOf(uint64_t file) const {
  return directory_ + "/" + audit::fileName(file);
}

Result<std::string> AuditArchive::read(uint64_t file, uint64_t offset, uint64_t length) {
  return audit::readPart(files_, pathOf(file), offset, length);
}

audit::ReadAt AuditArchive::readerOf(uint64_t file) {
  return [this, file](uint64_t offset, uint64_t length) { return read(file, offset, length); };
}

Result<audit::FileLayout> AuditArchive::layoutOf(uint64_t file) {
  TrailFile& known = all_.at(file);
  auto layout = audit::readLayout(readerOf(file), known.bytes);
  TRY(layout);
  known.dated = true;
  for (const audit::Block& block : layout->blocks) {
    known.oldestUs = std::min(known.oldestUs, block.oldestUs);
    known.newestUs = std::max(known.newestUs, block.newestUs);
  }
  return layout;
}

const AuditArchive::TrailFile& AuditArchive::dated(uint64_t file) {
  if (!all_.at(file).dated) static_cast<void>(layoutOf(file));  // an unreadable file has no times
  return all_.at(file);
}

Result<AuditArchive::Listing> AuditArchive::list() {
  std::vector<std::string> names;
  if (auto status = files_.GetChildren(directory_, &names); !status.ok() && !status.IsNotFound())
    return fail(Errc::kIo, status.ToString());
  Listing listing;
  notes_.clear();
  for (const std::string& name : names) {
    if (name.ends_with(kNoteSuffix))
      if (const auto noted = audit::firstInFile(name.substr(0, name.rfind('.'))))
        listing.notedFirst = std::max(listing.notedFirst, notes_.emplace_back(*noted));
    const auto first = audit::firstInFile(name);
    if (!first) continue;
    auto bytes = audit::sizeOfFile(files_, pathOf(*first));
    TRY(bytes);
    TrailFile& file = all_[*first];
    if (file.bytes != *bytes && !(torn_ && *first == current_)) {
      file = {.bytes = *bytes};
      if (*first == current_) current_ = 0;
    }
    listing.totalBytes += listing.bytes[*first] = file.bytes;
  }
  std::erase_if(all_, [&](const auto& file) { return !listing.bytes.contains(file.first); });
  if (!all_.contains(current_)) {
    current_ = 0;
    torn_ = false;
  }
  if (!all_.empty() && dated(all_.begin()->first).oldestUs != INT64_MAX)
    listing.oldestUs = all_.begin()->second.oldestUs;
  return listing;
}

Result<audit::Summary> AuditArchive::open(uint64_t archived, uint64_t last) {
  // A process that was killed may have left a rename that is not durable.
  TRY(audit::syncDirectory(files_, directory_));
  TRY(list());
  while (!all_.empty()) {
    const uint64_t first = all_.rbegin()->first;
    auto layout = layoutOf(first);
    TRY(layout);
    auto& blocks = layout->blocks;
    // A block that the log does not call archived may be torn, or whole but not synced.
    if (!blocks.empty() && blocks.back().first > archived && blocks.back().last <= last)
      blocks.pop_back();
    const audit::Block newest = blocks.empty() ? audit::Block() : blocks.back();
    next_ = blocks.empty() ? first : newest.last + 1;
    if (next_ <= archived) return newest;
    current_ = first;
    const uint64_t end = blocks.empty() ? 0 : newest.end();
    if (!layout->damage.empty() && end < all_.at(first).bytes) {
      // After a restore these bytes may be the only copy of their records.
      auto tail = read(first, end, all_.at(first).bytes - end);
      TRY(tail);
      auto saved = audit::appendDurably(files_, pathOf(first) + ".damaged", *tail);
      if (next_ > last) TRY(saved);
    }
    torn_ = std::exchange(all_.at(first).bytes, end) != end;
    if (end != 0) return newest;
    TRY(cutTail());
  }
  return audit::Summary();
}

// leveldb::Env cannot truncate.
Result<void> AuditArchive::cutTail() {
  const std::string path = pathOf(current_);
  if (const uint64_t bytes = all_.at(current_).bytes; bytes == 0) {
    if (files_.FileExists(path) && !files_.RemoveFile(path).ok())
      return fail(Errc::kIo, "cannot remove " + path);
    all_.erase(std::exchange(current_, 0));
  } else if (audit::sizeOfFile(files_, path).value_or(0) > bytes) {
    auto kept = read(current_, 0, bytes);
    TRY(kept);
    TRY(audit::replaceFile(files_, path, *kept));
  }
  torn_ = false;
  return {};
}

Result<void> AuditArchive::append(const audit::Digest& before, std::string_view run) {
  auto contents = audit::analyze(before, run);
  TRY(contents);
  const audit::Summary& summary = contents->summary;
  if (torn_) TRY(cutTail());
  auto continues = [&](const TrailFile& file) {
    return summary.first == next_ && file.bytes < fileBytes_ &&
           summary.newestUs - kFileSpanUs < file.oldestUs &&
           audit::sizeOfFile(files_, pathOf(current_)) == file.bytes;
  };
  if (current_ == 0 || !continues(all_.at(current_))) {
    if (files_.FileExists(pathOf(summary.first)))
      return fail(Errc::kExists,
                  pathOf(summary.first) +
                      " belongs to a different history of the audit trail; move it away");
    current_ = summary.first;
    all_[current_] = {.dated = true};
  }
  TrailFile& file = all_.at(current_);
  const std::string block = audit::encodeBlock(*contents, run);
  torn_ = true;
  const auto appended = audit::appendDurably(files_, pathOf(current_), block);
  if (!appended && appended.error().code == Errc::kIo) next_ = 0;  // the retry begins a new file
  TRY(appended);
  if (file.bytes == 0) TRY(audit::syncDirectory(files_, directory_));
  torn_ = false;
  file.bytes += block.size();
  file.oldestUs = std::min(file.oldestUs, summary.oldestUs);
  file.newestUs = std::max(file.newestUs, summary.newestUs);
  next_ = summary.last + 1;
  return {};
}

void AuditArchive::search(AuditSearch& search, uint64_t last) {
  const auto after = all_.upper_bound(search.next);
  const uint64_t end = std::min(after == all_.end() ? UINT64_MAX : after->first, last + 1);
  const uint64_t file = after == all_.begin() ? 0 : std::prev(after)->first;
  if (auto done = file == 0 ? Result<void>{} : searchFile(file, search); !done) {
    const Error& error = done.error();
    if (error.code != Errc::kCorrupt && error.code != Errc::kNotFound) search.unread = error;
    if (search.problems.size() < kMostSearchProblems)
      search.problems.push_back(audit::fileName(file) + ": " + error.message);
  }
  if (search.full()) return;
  search.next = search.oldestFirst ? std::max(search.next, end) : std::max<uint64_t>(file, 1) - 1;
}

// Goes on behind damage, and reports the last of it.
Result<void> AuditArchive::searchFile(uint64_t file, AuditSearch& search) {
  const TrailFile& known = all_.at(file);
  if (known.dated && !search.query.overlaps(known.oldestUs, known.newestUs)) return {};
  auto layout = layoutOf(file);
  TRY(layout);
  Result<void> outcome;
  const uint64_t end = layout->blocks.empty() ? file : layout->blocks.back().last + 1;
  if (auto after = all_.upper_bound(file); after != all_.end() && after->first > end)
    outcome = fail(Errc::kCorrupt,
                   "missing after this file: " + audit::recordsText(end, after->first - 1));
  if (!layout->damage.empty()) outcome = fail(Errc::kCorrupt, layout->damage.back());
  if (!search.oldestFirst) std::ranges::reverse(layout->blocks);
  const audit::ReadAt reader = readerOf(file);
  for (const audit::Block& block : layout->blocks) {
    if (search.full()) break;
    if (search.oldestFirst ? block.last < search.next : block.first > search.next) continue;
    if (!search.query.overlaps(block.oldestUs, block.newestUs)) continue;
    if (auto filter = block.filter(reader); filter && !search.query.mayMatch(*filter)) continue;
    auto run = block.run(reader);
    if (!run && run.error().code != Errc::kCorrupt) return fail(run.error());
    if (auto looked = run ? search.look(*run) : fail(run.error()); !looked) outcome = looked;
  }
  return outcome;
}

// The time of the newest record. A file without a readable block is as old as the next one.
// Requires: `file` is not the newest file.
int64_t AuditArchive::endOf(uint64_t file) {
  const int64_t newestUs = dated(file).newestUs;
  return newestUs != INT64_MIN ? newestUs : dated(all_.upper_bound(file)->first).oldestUs;
}

uint64_t AuditArchive::firstToKeep(uint64_t bytes, int64_t oldestUs, int64_t nowUs) {
  if (all_.empty()) return 0;
  uint64_t total = 0;
  for (const auto& [first, file] : all_) total += file.bytes;
  const auto newest = std::prev(all_.end());
  auto kept = all_.begin();
  while (kept != newest && (total > bytes || endOf(kept->first) < oldestUs))
    total -= kept++->second.bytes;
  // Files with a future date must not stop expiry. But the old files after them could be misdated
  // too, so they count only if they span more time than a clock is wrong.
  int young = 0;
  int64_t oldSinceUs = INT64_MAX;
  for (auto file = kept; file != newest && young <= kMostMisdatedFiles; ++file) {
    const int64_t endUs = endOf(file->first);
    if (endUs >= oldestUs) {
      if (endUs <= nowUs) break;
      ++young;
      oldSinceUs = INT64_MAX;
      continue;
    }
    oldSinceUs = std::min(oldSinceUs, endUs);
    if (endUs - kWrongClockUs >= oldSinceUs) kept = std::next(file);
  }
  return kept == all_.begin() ? 0 : kept->first;
}

// A clock that has been wrong for less than a day has written no record that looks a day old.
int64_t AuditArchive::confirmedTime(int64_t nowUs) {
  for (uint64_t file : all_ | std::views::keys | std::views::reverse) {
    const int64_t beginUs = dated(file).oldestUs;
    if (beginUs > nowUs - kWrongClockUs) continue;
    return beginUs >= nowUs - kWrongClockUs - kFileSpanUs ? nowUs : beginUs;
  }
  return nowUs;
}

Result<void> AuditArchive::removeBefore(uint64_t first) {
  while (all_.size() > 1 && std::next(all_.begin())->first <= first) {
    if (auto status = files_.RemoveFile(pathOf(all_.begin()->first)); !status.ok())
      return fail(Errc::kIo, status.ToString());
    all_.erase(all_.begin());
  }
  return {};
}

Result<void> AuditArchive::noteFirst(uint64_t first) {
  TRY(audit::appendDurably(files_, pathOf(first) + kNoteSuffix, ""));
  return audit::syncDirectory(files_, directory_);
}

Result<void> AuditArchive::removeNotes() {
  for (uint64_t first : std::exchange(notes_, {}))
    if (auto status = files_.RemoveFile(pathOf(first) + kNoteSuffix); !status.ok())
      return fail(Errc::kIo, status.ToString());
  return {};
}

}  // namespace cairn::mds

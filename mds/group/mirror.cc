#include "mds/group/mirror.h"

#include <xxhash.h>

#include <algorithm>

#include "common/audit/block.h"
#include "common/audit/files.h"
#include "leveldb/env.h"
#include "mds/tiering/journal.h"

namespace cairn::mds {
namespace {

// An interrupted append can only be in the last files by name: the audit trail's `key` and
// `forwarded`, and its two newest files. Their checksums cover more than one append.
constexpr size_t kRecentFiles = 4;
constexpr uint64_t kRecentTailBytes = kMiB;
constexpr const char* kReplaced = ".replaced";

Result<void> mirrorOutcome(const leveldb::Status& status) {
  if (status.ok()) return {};
  return fail(Errc::kIo, status.ToString());
}

// An earlier copy may be the only intact one.
std::string unusedPath(leveldb::Env& files, const std::string& path) {
  std::string unused = path + kReplaced;
  for (int n = 2; files.FileExists(unused); ++n)
    unused = path + "." + std::to_string(n) + kReplaced;
  return unused;
}

}  // namespace

Mirror::Mirror(Env& env, const MemberOptions& options, FileArea area)
    : files_(area == FileArea::kAudit ? env.kv.secretFiles() : env.kv.files()),
      area_(area),
      directory_(area == FileArea::kAudit ? options.mds.directory + "/audit"
                                          : options.mds.server.backup.directory) {}

bool Mirror::covers(std::string_view name) const {
  if (directory_.empty() || name.contains('/')) return false;
  if (area_ == FileArea::kMoves) return name.ends_with(kJournalSuffix);
  return name == "key" || name == "forwarded" || audit::firstInFile(name);
}

Result<std::vector<std::string>> Mirror::names() const {
  std::vector<std::string> all;
  if (directory_.empty()) return all;
  if (auto status = files_.GetChildren(directory_, &all); !status.IsNotFound())
    TRY(mirrorOutcome(status));
  std::erase_if(all, [this](const std::string& name) { return !covers(name); });
  std::ranges::sort(all);
  return all;
}

Result<std::string> Mirror::read(const std::string& name, uint64_t offset, uint64_t bytes) const {
  return audit::readPart(files_, at(name), offset, bytes);
}

// Not CRC32C: the header of an audit block ends in its own CRC32C, so all headers would look equal.
Result<uint64_t> Mirror::tailHash(const Held& file) const {
  const uint64_t bytes = std::min<uint64_t>({file.tailBytes, file.bytes, kRecentTailBytes});
  auto tail = read(file.name, file.bytes - bytes, bytes);
  TRY(tail);
  return XXH3_64bits(tail->data(), tail->size());
}

Result<std::vector<Mirror::Held>> Mirror::list() const {
  auto all = names();
  TRY(all);
  std::vector<Held> held;
  for (const std::string& name : *all) {
    auto bytes = audit::sizeOfFile(files_, at(name));
    TRY(bytes);
    const bool recent = all->size() - held.size() <= kRecentFiles;
    Held file{name, *bytes, static_cast<uint32_t>(recent ? kRecentTailBytes : kBlockSize)};
    auto hash = tailHash(file);
    TRY(hash);
    file.tailHash = *hash;
    held.push_back(std::move(file));
  }
  return held;
}

Result<Mirror::Difference> Mirror::compare(const std::vector<Held>& follower) const {
  auto all = names();
  TRY(all);
  Difference difference;
  // `key` and `forwarded` have no suffix, and sort after the files that hold records.
  const auto newest = std::find_if(all->rbegin(), all->rend(),
                                   [](const std::string& name) { return name.contains('.'); });
  for (const std::string& name : *all) {
    auto bytes = audit::sizeOfFile(files_, at(name));
    TRY(bytes);
    uint64_t from = 0;
    const auto held = std::ranges::lower_bound(follower, name, {}, &Held::name);
    if (held != follower.end() && held->name == name && held->bytes <= *bytes &&
        tailHash(*held) == held->tailHash)
      from = held->bytes;
    const bool recent = newest == all->rend() || name >= *newest;
    if (from < *bytes) difference.missing.push_back({name, from, *bytes, recent});
  }
  // The follower's own dumps may need days of the journal that the leader has dropped.
  for (const Held& held : follower)
    if (audit::firstInFile(held.name) && !std::ranges::binary_search(*all, held.name))
      difference.surplus.push_back(held.name);
  return difference;
}

Result<void> Mirror::write(const std::string& name, uint64_t offset, std::string_view bytes,
                           bool replace, bool last) const {
  if (!covers(name)) return fail(Errc::kInvalid, name + ": is not a file that members share");
  const std::string path = at(replace ? "arriving" : name);
  if (offset == 0) {
    static_cast<void>(files_.CreateDir(directory_));  // the simulator has two filesystems
    if (replace && files_.FileExists(path)) TRY(mirrorOutcome(files_.RemoveFile(path)));
  }
  if (audit::sizeOfFile(files_, path).value_or(0) != offset)
    return fail(Errc::kUnavailable, path + ": has changed while it was copied");
  TRY(audit::appendDurably(files_, path, bytes));
  if (!replace || !last) return {};
  TRY(keepCopy(name));
  TRY(mirrorOutcome(files_.RenameFile(path, at(name))));
  return audit::syncDirectory(files_, directory_);
}

Result<void> Mirror::remove(const std::string& name) const {
  if (!covers(name)) return fail(Errc::kInvalid, name + ": is not a file that members share");
  TRY(mirrorOutcome(files_.RenameFile(at(name), unusedPath(files_, at(name)))));
  return audit::syncDirectory(files_, directory_);
}

// Copies, because after a rename a crash would leave the member without the file.
Result<void> Mirror::keepCopy(const std::string& name) const {
  const bool hasRecords = area_ == FileArea::kMoves || audit::firstInFile(name);
  if (!hasRecords || !files_.FileExists(at(name))) return {};
  std::string bytes;
  TRY(mirrorOutcome(leveldb::ReadFileToString(&files_, at(name), &bytes)));
  return audit::replaceFile(files_, unusedPath(files_, at(name)), bytes);
}

// After an error, the next call tries again.
void Mirror::dropExpired(uint64_t first) const {
  std::vector<std::string> all;
  if (area_ == FileArea::kAudit) static_cast<void>(files_.GetChildren(directory_, &all));
  for (const std::string& name : all)
    if (name.ends_with(kReplaced) && name < audit::fileName(first))
      static_cast<void>(files_.RemoveFile(at(name)));
}

Result<void> Mirror::syncAll() const {
  auto all = names();
  TRY(all);
  if (all->empty()) return {};
  for (size_t i = all->size() - std::min(all->size(), kRecentFiles); i < all->size(); ++i)
    TRY(audit::appendDurably(files_, at((*all)[i]), ""));
  return audit::syncDirectory(files_, directory_);
}

}  // namespace cairn::mds

#include "mds/audit/name_index.h"

#include <algorithm>

#include "mds/audit/keys.h"
#include "mds/state/codec.h"
#include "mds/state/state.h"

namespace cairn::mds {
namespace {

constexpr uint8_t kNamesVersion = 1;
constexpr size_t kIndexedNames = 8, kCachedPaths = 4096;
// Bounds of the work and the space for one path.
constexpr size_t kPathDepth = 256, kPathBytes = 4096;

std::string unnamed(InodeId ino) {
  return "#" + std::to_string(ino.value);
}

}  // namespace

Result<void> NameIndex::load() {
  auto stored = state_.txn.get(keys::kAuditFill);
  TRY(stored);
  cursor_ = std::move(*stored);
  return {};
}

Result<std::vector<NameIndex::Name>> NameIndex::namesOf(InodeId ino) {
  const std::string key = keys::numbered(keys::kAuditNames, ino.value);
  auto stored = state_.txn.get(key);
  TRY(stored);
  std::vector<Name> names;
  if (!*stored) return names;
  Decoder in(**stored);
  if (in.u8() != kNamesVersion) in.fail();
  while (!in.done()) {
    Name name{InodeId(in.varint()), std::string(in.bytes())};
    if (in.failed()) return fail(Errc::kCorrupt, "record " + keys::text(key) + " is damaged");
    if (!complete()) {
      auto entry = state_.dentry(name.parent, name.name);
      if (!entry || !*entry || (*entry)->ino != ino) continue;
    }
    names.push_back(std::move(name));
  }
  return names;
}

void NameIndex::store(InodeId ino, const std::vector<Name>& names) {
  std::string key = keys::numbered(keys::kAuditNames, ino.value);
  if (names.empty()) return state_.txn.del(std::move(key));
  Encoder out;
  out.u8(kNamesVersion);
  for (const Name& name : names) out.varint(name.parent.value).bytes(name.name);
  state_.txn.put(std::move(key), out.take());
}

Result<void> NameIndex::include(InodeId ino, Name name) {
  auto names = namesOf(ino);
  TRY(names);
  if (names->size() == kIndexedNames || std::ranges::count(*names, name) != 0) return {};
  names->push_back(std::move(name));
  store(ino, *names);
  return {};
}

Result<void> NameIndex::add(const Inode& child, Name name) {
  if (!child.isDirectory() && child.nlink > 1) return include(child.ino, std::move(name));
  store(child.ino, {std::move(name)});
  return {};
}

Result<void> NameIndex::remove(const Inode& child, const Name& name) {
  if (child.isDirectory() && child.size != 0) directories_.clear();
  directories_.erase(child.ino);
  Result<std::vector<Name>> names;
  if (!child.isDirectory() && child.nlink > 1) names = namesOf(child.ino);
  TRY(names);
  std::erase(*names, name);
  store(child.ino, *names);
  return {};
}

void NameIndex::beginFill() {
  directories_.clear();
  cursor_ = keys::kAuditNames;
  state_.txn.put(keys::kAuditFill, *cursor_);
}

// Two passes: over the index, to drop names that are gone; then over all directories.
Result<void> NameIndex::fill(uint32_t limit) {
  if (complete() || limit == 0) return {};
  const std::string dentries(1, keys::kDentry);
  const bool pruning = !cursor_->starts_with(dentries);
  std::vector<std::pair<std::string, std::string>> found;
  TRY(state_.txn.scan(pruning ? keys::kAuditNames : dentries, *cursor_,
                      [&](std::string_view key, std::string_view value) {
                        found.emplace_back(key, value);
                        return found.size() < limit;
                      }));
  const size_t nameAt = keys::dentry({}, 0, "").size();
  for (const auto& [key, value] : found) {
    if (pruning) {
      const InodeId ino(keys::be64(key, 2));
      auto names = namesOf(ino);
      TRY(names);
      store(ino, *names);
    } else if (auto entry = decodeDentry(key, value)) {  // dumps report a damaged one
      TRY(include(entry->ino, {InodeId(keys::be64(key, 1)), key.substr(nameAt)}));
    }
  }
  if (found.size() < limit && !pruning) {
    cursor_.reset();
    state_.txn.del(keys::kAuditFill);
    return {};
  }
  cursor_ = found.size() < limit ? dentries : found.back().first + '\0';
  state_.txn.put(keys::kAuditFill, *cursor_);
  return {};
}

// The root gives the empty string.
Result<std::string> NameIndex::walkUp(InodeId directory) {
  std::string path;
  for (size_t depth = 0; directory != kRootInode; ++depth) {
    auto names = namesOf(directory);
    TRY(names);
    if (names->empty() || depth == kPathDepth || path.size() > kPathBytes)
      return unnamed(directory) + path;
    path.insert(0, "/" + names->front().name);
    directory = names->front().parent;
  }
  return path;
}

Result<std::string> NameIndex::pathOf(InodeId directory, std::string_view name) {
  if (auto cached = directories_.find(directory); cached != directories_.end())
    return (cached->second + "/").append(name);
  auto above = walkUp(directory);
  TRY(above);
  if (directories_.size() == kCachedPaths) directories_.clear();
  // Only remove() changes a path that reaches the root.
  if (!above->starts_with('#')) directories_.emplace(directory, *above);
  return (*above + "/").append(name);
}

Result<std::string> NameIndex::pathOf(InodeId ino) {
  if (ino == kRootInode) return "/";
  auto names = namesOf(ino);
  TRY(names);
  if (names->empty()) return unnamed(ino);
  return pathOf(names->front().parent, names->front().name);
}

}  // namespace cairn::mds

#include "tools/gateway/s3/version.h"

#include <dirent.h>

#include <algorithm>
#include <set>

#include "tools/gateway/s3/digest.h"

namespace cairn::s3 {

namespace {

std::string derivedId(std::string_view from) {
  return toHex(Digest::of(Digest::Kind::kMd5, from));
}

std::optional<Version> versionOfEntry(const Store::Entry& entry) {
  const auto words = split(entry.name, '.');
  const uint64_t since = gateway::wholeNumber(words[0]).value_or(0);
  if (entry.type != DT_REG || since == 0 || since > INT64_MAX - INT32_MAX || words.size() < 2 ||
      !checkVersionId(words[1]))
    return std::nullopt;
  Version version{words[1], words.size() > 2, entry.ino, static_cast<WallNs>(since), entry.name};
  if (version.entryName() != entry.name) return std::nullopt;
  return version;
}

Task<Outcome<InodeId>> descend(Store& store, InodeId at, std::vector<std::string> names) {
  for (const std::string& name : names) {
    auto next = co_await store.findDirectory(at, name);
    CO_TRY(next);
    if (!*next) co_return InodeId{};
    at = (*next)->ino;
  }
  co_return at;
}

// The names that lead from the bucket to the mirror of the directory that holds `key`. A snapshot
// is entered first, because the live version tree may have been removed since it was taken.
std::vector<std::string> mirrorPath(std::string_view key) {
  auto names = split(key, '/');
  names.pop_back();
  const bool inSnapshot = names.size() >= 2 && names[0] == ".snap";
  names.insert(names.begin() + (inSnapshot ? 2 : 0), {kWorkDirectory, kVersionTree});
  return names;
}

}  // namespace

std::string Version::entryName() const {
  return std::to_string(sinceNs) + "." + id + (marker ? ".marker" : "");
}

Version Version::impliedMarker() const {
  return {.id = derivedId("marker " + entryName()), .marker = true, .sinceNs = sinceNs + 1};
}

std::string versionIdOf(const Object& current, const Versioning& bucket) {
  if (bucket.off() || S_ISDIR(current.attr.mode)) return kNullVersion;
  // A file from a mount must not take the id "null" from an older version.
  if (current.record.stamp.empty()) return versionIdOfInode(current.attr);
  return checkVersionId(current.record.version) ? current.record.version : kNullVersion;
}

std::string versionIdOfInode(const Attr& file) {
  return etagWithoutMd5(file).substr(0, kVersionIdDigits);
}

bool hasOlderNull(InodeId current, const std::vector<Store::Entry>& entries) {
  return std::ranges::any_of(entries, [current](const Store::Entry& entry) {
    const auto version = versionOfEntry(entry);
    return version && version->id == kNullVersion && version->ino != current;
  });
}

Arranged arrange(std::optional<Version> current, const std::vector<Store::Entry>& entries) {
  Arranged out;
  std::vector<Version>& all = out.versions;
  for (const Store::Entry& entry : entries) {
    auto version = versionOfEntry(entry);
    if (version && current && version->ino == current->ino)
      out.leftovers.push_back(entry.name);
    else if (version)
      all.push_back(std::move(*version));
  }
  std::ranges::sort(all, std::greater(),
                    [](const Version& v) { return std::tie(v.sinceNs, v.id); });
  if (current)
    all.insert(all.begin(), std::move(*current));
  else if (!all.empty() && !all.front().marker)
    all.insert(all.begin(), all.front().impliedMarker());
  std::set<std::string> ids;
  for (Version& version : all)
    if (!ids.insert(version.id).second) version.id = derivedId(version.entry);
  return out;
}

std::vector<std::string> historyPath(std::string_view key) {
  auto names = mirrorPath(key);
  names.emplace_back(kWorkDirectory);  // no key has this name
  names.emplace_back(key.substr(key.rfind('/') + 1));
  return names;
}

Task<Outcome<InodeId>> findMirror(Store& store, InodeId bucket, std::string path) {
  if (std::ranges::count(split(path, '/'), kWorkDirectory) != 0) co_return InodeId{};
  co_return co_await descend(store, bucket, mirrorPath(path));
}

Task<Outcome<InodeId>> findHistory(Store& store, InodeId bucket, std::string key) {
  return descend(store, bucket, historyPath(key));
}

Task<Outcome<std::vector<Store::Entry>>> mirrorEntries(Store& store, InodeId mirror,
                                                       std::string prefix) {
  auto all = co_await store.entries(mirror, prefix);
  CO_TRY(all);
  auto histories = co_await store.findDirectory(mirror, kWorkDirectory);
  CO_TRY(histories);
  if (!*histories) co_return all;
  auto keys = co_await store.entries((*histories)->ino, prefix);
  CO_TRY(keys);
  for (Store::Entry& key : *keys) all->push_back({std::move(key.name), DT_REG});
  co_return all;
}

}  // namespace cairn::s3

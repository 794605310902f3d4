#include "client/views/storage/manifest.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "client/views/state_directory.h"
#include "client/views/storage/coding.h"

namespace cairn::client::views::storage {

namespace {

constexpr const char* kManifestName = "manifest";
constexpr std::string_view kManifestMagic = "CVMf", kTablePrefix = "table.";
constexpr uint64_t kManifestVersion = 1;

std::optional<uint64_t> numberBehind(std::string_view prefix, std::string_view name) {
  if (!name.starts_with(prefix)) return {};
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.begin() + prefix.size(), name.end(), number);
  if (error != std::errc{} || end != name.end()) return {};
  return number;
}

std::unexpected<Error> badManifest(const std::string& state) {
  return fail(Errc::kCorrupt, ".cairn/manifest of the view is " + state +
                                  "; restore .cairn from a backup, in a mount with -o noviews");
}

}  // namespace

std::string tableName(TableId id) {
  return std::string(kTablePrefix) + std::to_string(id);
}

std::string logName(uint64_t number) {
  return std::string(kLogPrefix) + std::to_string(number);
}

std::string encodeManifest(const Manifest& manifest) {
  std::string bytes(kManifestMagic);
  putVarint(bytes, kManifestVersion);
  putVarint(bytes, manifest.generation);
  putVarint(bytes, manifest.firstLog);
  putVarint(bytes, manifest.tables.size());
  for (const TableId id : manifest.tables) putFixed(bytes, id);
  putString(bytes, manifest.body);
  putFixed(bytes, crc32c(bytesOf(bytes)));
  return bytes;
}

Result<Manifest> decodeManifest(std::string_view bytes) {
  Decoder file(bytes);
  Decoder in(file.take(bytes.size() - sizeof(uint32_t)));
  if (file.fixed<uint32_t>() != crc32c(bytesOf(in.rest())) ||
      in.take(kManifestMagic.size()) != kManifestMagic)
    return badManifest("damaged");
  if (in.varint() != kManifestVersion)
    return fail(Errc::kVersion, "the manifest of the view needs a later release of Cairn");
  Manifest manifest;
  manifest.generation = in.varint();
  manifest.firstLog = in.varint();
  manifest.tables.resize(in.count());
  for (TableId& id : manifest.tables) id = in.fixed<TableId>();
  manifest.body = in.string();
  if (!in.good() || !in.atEnd()) return badManifest("damaged");
  return manifest;
}

// The first log stays until the first manifest is durable.
Task<Result<bool>> ManifestFile::wasCompacted() {
  if (known_) co_return known_->generation != 0;
  auto names = co_await files_.names();
  CO_TRY(names);
  co_return std::ranges::count(*names, logName(1)) == 0 &&
      std::ranges::any_of(*names, [](const auto& name) { return name.starts_with(kTablePrefix); });
}

Task<Result<ManifestPtr>> ManifestFile::current() {
  auto guard = co_await reading_.lock();
  if (!known_) CO_TRY(co_await checkNotClosed(files_.fs, files_.directory));
  auto expected = co_await wasCompacted();
  CO_TRY(expected);
  while (true) {
    auto attr = co_await files_.fs.lookup(files_.directory, kManifestName);
    CO_TRY(files_.checkTimeline());
    if (!known_ || !inSnapshot(files_.directory))
      CO_TRY(co_await checkNotClosed(files_.fs, files_.directory));
    if (!attr) {
      if (attr.error().code != Errc::kNotFound) co_return fail(attr.error());
      if (*expected) co_return badManifest("missing");
      if (!known_) known_ = std::make_shared<Manifest>();
    } else if (attr->ino != knownIno_) {
      auto bytes = co_await files_.read(attr->ino, 0, attr->size);
      if (!bytes && bytes.error().code == Errc::kStale) continue;  // replaced meanwhile
      CO_TRY(bytes);
      auto manifest = decodeManifest(*bytes);
      CO_TRY(manifest);
      known_ = std::make_shared<Manifest>(std::move(*manifest));
      knownIno_ = attr->ino;
    }
    co_return known_;
  }
}

Task<Result<void>> ManifestFile::publish(Manifest next, std::shared_ptr<Handle> lock) {
  auto former = co_await current();
  CO_TRY(former);
  next.generation = (*former)->generation + 1;
  CO_TRY(co_await files_.replace(kManifestName, encodeManifest(next), lock));
  std::ranges::sort(next.tables);
  for (const TableId id : (*former)->tables)
    if (!std::ranges::binary_search(next.tables, id))
      CO_TRY(co_await files_.remove(tableName(id), lock));
  for (uint64_t log = (*former)->firstLog; log < next.firstLog; ++log)
    CO_TRY(co_await files_.remove(logName(log), lock));
  co_return Result<void>{};
}

Task<Result<void>> ManifestFile::removeLeftovers(std::shared_ptr<Handle> lock) {
  auto names = co_await files_.names();
  CO_TRY(names);
  auto manifest = co_await current();
  CO_TRY(manifest);
  const std::set<TableId> named((*manifest)->tables.begin(), (*manifest)->tables.end());
  for (const std::string& name : *names) {
    const auto table = numberBehind(kTablePrefix, name), log = numberBehind(kLogPrefix, name);
    if ((table && !named.contains(*table)) || (log && *log < (*manifest)->firstLog) ||
        numberBehind(Files::kTemporaryPrefix, name))
      CO_TRY(co_await files_.remove(name, lock));
  }
  co_return Result<void>{};
}

}  // namespace cairn::client::views::storage

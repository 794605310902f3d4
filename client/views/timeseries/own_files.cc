#include "client/views/timeseries/own_files.h"

#include "common/logging/log.h"

namespace cairn::client::views::timeseries {

namespace {

constexpr const char* kGoodSettingsName = "settings";  // in .cairn
constexpr uint64_t kMaxSettingsBytes = 64 * kKiB;

Task<Result<SettingsFile>> readSettingsFile(storage::Files& files, const char* name) {
  auto attr = co_await files.fs.lookup(files.directory, name);
  if (!attr && attr.error().code == Errc::kNotFound) co_return SettingsFile{};
  CO_TRY(attr);
  if (!S_ISREG(attr->mode)) co_return SettingsFile{.isRegular = false};
  auto text = co_await files.read(attr->ino, 0, std::min(attr->size, kMaxSettingsBytes));
  if (!text && (text.error().code == Errc::kStale || text.error().code == Errc::kCorrupt))
    co_return SettingsFile{};
  CO_TRY(text);
  co_return SettingsFile{.text = std::move(*text), .isPublic = (attr->mode & S_IROTH) != 0};
}

std::string whyRefused(const SettingsFile& file, const Error& error) {
  if (!file.isRegular) return "it is not a regular file";
  if (file.isPublic) return error.message;  // quotes the file
  return "the file is invalid (details are shown only if all users may read it)";
}

}  // namespace

OwnFiles::OwnFiles(Store& store, InodeId directory)
    : store_(store),
      files_(store.files.env, store.files.fs, directory, store.files.owner),
      reloading_(files_.env.reactor) {}

Task<Result<void>> OwnFiles::create() {
  CO_TRY(co_await files_.findOrCreate(kRefusedName, 0644));
  auto file = co_await files_.create(kSettingsName, 0644);
  if (!file && file.error().code == Errc::kExists) co_return Result<void>{};
  CO_TRY(file);
  CO_TRY(co_await files_.write(*file, 0, formatSettings({})));
  co_return co_await files_.fs.fsync((*file)->handle);
}

Task<Result<void>> OwnFiles::reloadSettings() {
  auto guard = co_await reloading_.lock();
  auto file = co_await readSettingsFile(files_, kSettingsName);
  CO_TRY(file);
  if (*file == file_ && fileIsGood_ && !unsaved_) co_return Result<void>{};
  auto copy = co_await readSettingsFile(store_.files, kGoodSettingsName);
  CO_TRY(copy);
  const Settings saved = parseSettings(copy->text).value_or(Settings());
  const auto parsed = parseSettings(file->text);
  if (parsed) {
    settings_ = *parsed;
    // If the copy cannot be saved, as in a full pool, the settings count and the next reload saves
    // it.
    unsaved_ = settings_ != saved;
    if (unsaved_) unsaved_ = !co_await store_.files.replace(kGoodSettingsName, file->text);
  } else {
    if (!unsaved_) settings_ = saved;
    settings_.retentionMs = settings_.rollupRetentionMs = settings_.maxBytes = kUnlimited;
    if (*file != file_ && (!file->text.empty() || !file->isRegular)) {
      const std::string reason = whyRefused(*file, parsed.error()) +
                                 "; the former settings stay in force, but no data is dropped";
      co_await report(Refusals::one(kSettingsName, reason));
    }
  }
  store_.tables.setCacheBytes(settings_.cacheBytes);
  fileIsGood_ = parsed.has_value();
  file_ = std::move(*file);
  co_return Result<void>{};
}

Task<void> OwnFiles::report(Refusals refusals) {
  Env& env = files_.env;
  auto noted = co_await noteRefused(env, files_.fs, files_.directory,
                                    describeRefused(refusals, env.reactor.wallNow()));
  if (!noted)
    env.log.warning("refused lines cannot be listed in rejected.jsonl",
                    {{"reason", noted.error().text()}});
}

}  // namespace cairn::client::views::timeseries

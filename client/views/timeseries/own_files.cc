#include "client/views/timeseries/own_files.h"

#include "common/logging/log.h"

namespace cairn::client::views::timeseries {

namespace {

constexpr const char* kGoodSettingsName = "settings";  // in .cairn
constexpr uint64_t kMaxSettingsBytes = 64 * kKiB;

// Empty if the file is missing, or if an editor replaces or truncates it at this moment.
Task<Result<std::string>> readSettingsText(storage::Files& files, const char* name,
                                           bool* isPublic = nullptr) {
  auto attr = co_await files.fs.lookup(files.directory, name);
  if (attr ? !S_ISREG(attr->mode) : attr.error().code == Errc::kNotFound) co_return "";
  CO_TRY(attr);
  if (isPublic != nullptr) *isPublic = (attr->mode & S_IROTH) != 0;
  auto text = co_await files.read(attr->ino, 0, std::min(attr->size, kMaxSettingsBytes));
  if (!text && (text.error().code == Errc::kStale || text.error().code == Errc::kCorrupt))
    co_return "";
  co_return text;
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
  bool isPublic = false;
  auto text = co_await readSettingsText(files_, kSettingsName, &isPublic);
  CO_TRY(text);
  if (*text == text_ && textIsGood_) co_return Result<void>{};
  auto saved = co_await readSettingsText(store_.files, kGoodSettingsName);
  CO_TRY(saved);
  const Settings former = parseSettings(*saved).value_or(Settings());
  const auto parsed = parseSettings(*text);
  settings_ = parsed.value_or(former);
  store_.tables.setCacheBytes(settings_.cacheBytes);
  textIsGood_ = parsed.has_value();
  // If the copy cannot be saved, as in a full pool, the settings count and the next reload saves
  // it.
  if (settings_ != former && !co_await store_.files.replace(kGoodSettingsName, *text))
    textIsGood_ = false;
  if (!parsed && !text->empty() && *text != text_) {
    // The reason quotes the file.
    const std::string reason =
        isPublic ? parsed.error().message
                 : "the file is invalid (details are shown only if all users may read it)";
    co_await report(Refusals::one(kSettingsName, reason + "; the former settings stay in force"));
  }
  text_ = std::move(*text);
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

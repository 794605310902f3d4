#include "client/views/kv/engine.h"

#include "client/views/kv/feed.h"
#include "client/views/kv/names.h"
#include "client/views/kv/value_draft.h"

namespace cairn::client::views::kv {

namespace {

constexpr std::string_view kVersionAttribute = "user.cairn.version";
constexpr std::string_view kTtlAttribute = "user.cairn.ttl";

Result<void> checkValueSize(uint64_t bytes) {
  if (bytes <= kMaxValueBytes) return {};
  return fail(Errc::kTooBig, "the file is larger than 1 MiB: split it");
}

// ---- Steps. Each path has a key ----

Task<Result<void>> loadKey(Keys& keys, const KeyPath& path, KeyInfo& info,
                           std::optional<std::string>& value) {
  CO_TRY(co_await path.check(keys));
  CO_TRY(co_await Store::assign(keys.find(*path.key), info));
  co_return co_await Store::assign(keys.value(*path.key), value);
}

Task<Result<void>> claimKey(Keys& keys, const KeyPath& path, KeyInfo& info) {
  CO_TRY(co_await path.check(keys));
  CO_TRY(co_await Store::assign(keys.find(*path.key), info));
  if (info.exists()) co_return fail(Errc::kExists);
  CO_TRY(co_await keys.put(*path.key, "", path.expiry(keys)));
  co_return co_await Store::assign(keys.find(*path.key), info);
}

// Runs `change`, which has not started, if the conditions hold.
Task<Result<void>> changeKey(Keys& keys, const KeyPath& path, Task<Result<bool>> change) {
  CO_TRY(co_await path.check(keys));
  auto existed = co_await std::move(change);
  CO_TRY(existed);
  if (!*existed) co_return fail(Errc::kNotFound);
  co_return {};
}

Task<Result<void>> moveKey(Keys& keys, const KeyPath& from, const KeyPath& to, bool noReplace) {
  KeyInfo source, target;
  std::optional<std::string> value;
  CO_TRY(co_await loadKey(keys, from, source, value));
  CO_TRY(co_await to.check(keys));
  CO_TRY(co_await Store::assign(keys.find(*to.key), target));
  if (!value) co_return fail(Errc::kNotFound);
  if (target.exists() && noReplace) co_return fail(Errc::kExists);
  if (from.key != to.key && !isBackupName(*to.key, *from.key))
    CO_TRY(co_await keys.remove(*from.key));
  CO_TRY(co_await keys.put(*to.key, std::move(*value), to.expiry(keys).value_or(source.expiresMs)));
  co_return {};
}

class KeyFiles final : public Engine {
 public:
  KeyFiles(Env& env, Filesystem& fs, InodeId state, Maker owner)
      : env_(env), fs_(fs), database_(env, fs, state, std::move(owner)) {}

  Task<void> close() override { return database_.close(); }
  std::vector<std::string> ownFiles() const override { return {}; }
  bool mayMakeDirectory(std::string_view name) const override { return name.starts_with('.'); }

  bool manages(std::string_view path) const override {
    const auto parsed = KeyPath::parse(path);
    return parsed && parsed->key;
  }

  Task<Result<Item>> find(std::string path) override {
    if (const Feed* feed = feedNamed(path))
      co_return co_await database_.query<Item>(
          [feed](Keys& keys) { return feed->describe(keys.transaction); });
    auto parsed = KeyPath::parse(path);
    CO_TRY(parsed);
    if (!parsed->key) co_return Item{.directory = true, .version = 1};
    auto info = co_await infoOf(*parsed->key);
    CO_TRY(info);
    if (!info->exists()) co_return fail(Errc::kNotFound);
    co_return itemOf(*info);
  }

  Task<Result<std::vector<Listed>>> list(std::string path) override {
    constexpr size_t kPageKeys = 1024;
    std::vector<Listed> all;
    if (!path.empty()) co_return all;
    uint64_t cursor = 0;
    do {
      auto page = co_await pageAt(cursor, kPageKeys);
      CO_TRY(page);
      for (const std::string& key : page->keys) all.push_back({fileNameOf(key)});
      cursor = page->cursor;
    } while (cursor != 0);
    co_return all;
  }

  Task<Result<bool>> holdsData() override {
    auto page = co_await pageAt(0, 1);
    CO_TRY(page);
    co_return !page->keys.empty();
  }

  Task<Result<std::shared_ptr<OpenItem>>> open(std::string path) override {
    co_return feedNamed(path)->open(database_.store());
  }

  Task<Result<OpenedItem>> openManaged(OpenRequest request) override {
    KeyPath path = *KeyPath::parse(request.path);
    KeyInfo info;
    std::optional<std::string> value;
    if (!request.item && (request.flags & O_EXCL) != 0) {
      // Programs take a successful O_EXCL for a lock, so the key exists from the open on.
      CO_TRY(co_await database_.write([&](Keys& keys) { return claimKey(keys, path, info); }));
      std::erase_if(path.conditions, [&](const auto& c) { return c.key == path.key; });
      path.conditions.push_back({*path.key, info.version});
      request.flags &= ~O_TRUNC;
    } else {
      CO_TRY(co_await database_.read([&](Keys& keys) { return loadKey(keys, path, info, value); }));
    }
    if (!request.writes()) {
      if (!value) co_return fail(Errc::kNotFound);
      co_return OpenedItem{itemOf(info), std::make_shared<FixedText>(std::move(*value))};
    }
    if (info.exists()) request.item = itemOf(info);
    co_return OpenedItem{itemOf(info),
                         std::make_shared<ValueDraft>(env_, database_, request, std::move(path),
                                                      std::move(value).value_or(""))};
  }

  Task<Result<void>> remove(std::string name, bool) override {
    if (!manages(name)) co_return fail(Errc::kPermission);
    const KeyPath path = *KeyPath::parse(name);
    co_return co_await database_.write(
        [&](Keys& keys) { return changeKey(keys, path, keys.remove(*path.key)); });
  }

  Task<Result<void>> rename(RenameRequest request) override {
    if (request.fromDirectory) {
      auto source = co_await fs_.lookup(request.fromDirectory, request.from);
      CO_TRY(source);
      CO_TRY(checkValueSize(source->size));
    }
    if (request.fromDirectory || !manages(request.to)) co_return fail(Errc::kCrossDevice);
    const KeyPath from = *KeyPath::parse(request.from), to = *KeyPath::parse(request.to);
    co_return co_await database_.write(
        [&](Keys& keys) { return moveKey(keys, from, to, request.noReplace); });
  }

  Task<Result<void>> checkContent(std::string, std::string bytes) override {
    co_return checkValueSize(bytes.size());
  }

  Task<Result<std::string>> attribute(std::string path, Item item, std::string name) override {
    if (name == kVersionAttribute && manages(path)) co_return std::to_string(item.version);
    if (name != kTtlAttribute || !manages(path)) co_return fail(Errc::kNoAttribute);
    auto info = co_await infoOf(*KeyPath::parse(path)->key);
    CO_TRY(info);
    if (info->expiresMs == 0) co_return fail(Errc::kNoAttribute);
    const auto leftMs = static_cast<int64_t>(info->expiresMs) - fs_.mdsTimeNs() / 1'000'000;
    co_return std::to_string(std::max<int64_t>(0, (leftMs + 999) / 1000));
  }

  Task<Result<void>> setAttribute(std::string file, std::string name,
                                  std::optional<std::string> value) override {
    if (name != kTtlAttribute || !manages(file))
      co_return fail(value ? Errc::kNotSupported : Errc::kNoAttribute);
    KeyPath path = *KeyPath::parse(file);
    path.ttlMs = parseTtlMs(value.value_or(""));
    if (value && !path.ttlMs) co_return fail(Errc::kInvalid, "write a time such as 30s");
    co_return co_await database_.write([&](Keys& keys) {
      return changeKey(keys, path, keys.setExpiry(*path.key, path.expiry(keys).value_or(0)));
    });
  }

 private:
  Task<Result<KeyInfo>> infoOf(std::string key) {
    return database_.query<KeyInfo>([key](Keys& keys) { return keys.find(key); });
  }
  Task<Result<KeyPage>> pageAt(uint64_t cursor, size_t limit) {
    return database_.query<KeyPage>([=](Keys& keys) { return keys.page(cursor, limit); });
  }

  Env& env_;
  Filesystem& fs_;
  Database database_;
};

}  // namespace

std::unique_ptr<Engine> makeEngine(Env& env, Filesystem& fs, InodeId state, Maker owner) {
  return std::make_unique<KeyFiles>(env, fs, state, std::move(owner));
}

}  // namespace cairn::client::views::kv

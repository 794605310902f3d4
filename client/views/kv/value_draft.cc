#include "client/views/kv/value_draft.h"

#include "client/views/kv/feed.h"
#include "client/views/kv/names.h"

namespace cairn::client::views::kv {

namespace {
bool onlyAppends(const OpenRequest& request) {
  return (request.flags & (O_ACCMODE | O_APPEND | O_TRUNC)) == (O_WRONLY | O_APPEND);
}
}  // namespace

Item itemOf(const KeyInfo& info) {
  return {.takesInput = true,
          .size = info.sizeBytes,
          .mtimeNs = static_cast<int64_t>(info.writtenMs * 1'000'000),
          .version = info.version};
}

ValueDraft::ValueDraft(Env& env, Database& database, const OpenRequest& request, KeyPath path,
                       std::string value)
    : Draft(env.reactor, request, onlyAppends(request) ? Kind::kStream : Kind::kFile,
            kMaxValueBytes,
            onlyAppends(request) || (request.flags & O_TRUNC) != 0 ? "" : std::move(value)),
      env_(env),
      database_(database),
      path_(std::move(path)),
      openedVersion_(request.item ? request.item->version : 0) {}

Task<Result<void>> ValueDraft::store(Keys& keys, std::string_view bytes, KeyInfo& stored) {
  CO_TRY(co_await path_.check(keys));
  if (changes() == 0) {
    // Only the open has created or truncated the key. This commit can follow the return of
    // close(2), so it must not undo a change that was made after the open.
    auto now = co_await keys.find(*path_.key);
    CO_TRY(now);
    if (now->version != openedVersion_) co_return {};
  }
  Result<std::optional<std::string>> before;
  if (appendedFrom()) before = co_await keys.value(*path_.key);
  CO_TRY(before);
  bytes.remove_prefix(appendedFrom().value_or(0));
  CO_TRY(co_await keys.put(*path_.key, before->value_or("").append(bytes), path_.expiry(keys)));
  co_return co_await Store::assign(keys.find(*path_.key), stored);
}

Task<Result<bool>> ValueDraft::commit(std::string_view bytes, bool) {
  KeyInfo stored;
  auto done = co_await database_.write([&](Keys& keys) { return store(keys, bytes, stored); });
  // A failed append may be stored, so it can be neither repeated nor skipped.
  if (!done && appendedFrom() && changes() != 0) refuseLaterChanges();
  CO_TRY(done);
  if (!stored.exists()) co_return true;  // nothing was written
  // A condition on the key itself goes on to hold for the next commit of this open file.
  for (KeyPath::Condition& condition : path_.conditions)
    if (condition.key == path_.key) condition.version = stored.version;
  saved_ = itemOf(stored);
  co_return true;
}

bool ValueDraft::moveTo(const std::string& path) {
  const auto to = KeyPath::parse(path);
  if (!to || !to->key) return false;
  std::erase_if(path_.conditions, [this](const auto& c) { return c.key == path_.key; });  // O_EXCL
  path_.key = to->key;
  return true;
}

Task<void> ValueDraft::refused(Error why) {
  return listRefusal(env_, database_.store(), fileNameOf(*path_.key), std::move(why));
}

}  // namespace cairn::client::views::kv

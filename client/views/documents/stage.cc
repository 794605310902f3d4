#include "client/views/documents/stage.h"

#include "client/views/documents/document_file.h"
#include "client/views/state_directory.h"

namespace cairn::client::views::documents {

namespace {
// The names of the last turn that had any. Repeating its removals is safe, because a later turn
// that creates one of the names replaces the list.
constexpr const char* kIntentKey = "p";
}  // namespace

void Stage::add(const std::string& name, InodeId file, Caller caller) {
  added_[name] = {name, file, std::move(caller)};
}

Task<Result<InodeId>> Stage::current(std::string name) {
  if (const auto added = added_.find(name); added != added_.end()) co_return added->second.file;
  auto attr = co_await fs_.lookup(collection_, std::move(name));
  if (!attr && attr.error().code == Errc::kNotFound) co_return InodeId{};
  CO_TRY(attr);
  co_return attr->ino;
}

Task<Result<void>> Stage::findDirectory() {
  if (staged_) co_return {};
  auto attr = co_await findOrMakeDirectory(fs_, state_, "staged", 0700, owner_);
  CO_TRY(attr);
  staged_ = attr->ino;
  co_return {};
}

Task<Result<void>> Stage::removeUnlogged(std::string name, Caller caller,
                                         std::shared_ptr<Handle> lock) {
  CO_TRY(co_await findDirectory());
  auto noted = co_await fs_.mknod(staged_, name, S_IFREG | 0600, 0, owner_);
  if (!noted && noted.error().code != Errc::kExists) co_return fail(noted.error());
  notes_.insert(name);
  co_return co_await finish({std::move(name), {}, std::move(caller)}, std::move(lock));
}

Task<Result<void>> Stage::dropNote(std::string name, std::shared_ptr<Handle> lock) {
  auto removed = co_await fs_.unlink(staged_, name, {}, std::move(lock));
  if (!removed && removed.error().code != Errc::kNotFound) co_return removed;
  notes_.erase(name);
  co_return {};
}

Task<Result<void>> Stage::link(const Move& move, std::shared_ptr<Handle> lock) {
  if (move.file)
    CO_TRY(
        co_await fs_.link(move.file, staged_, std::to_string(move.file.value), move.caller, lock));
  co_return {};
}

Task<Result<void>> Stage::finish(const Move& move, std::shared_ptr<Handle> lock) {
  if (move.file)
    co_return co_await fs_.rename(staged_, std::to_string(move.file.value), collection_, move.name,
                                  0, move.caller, lock);
  auto removed = co_await fs_.unlink(collection_, move.name, move.caller, lock);
  if (!removed && removed.error().code == Errc::kNotFound) co_return {};
  co_return removed;
}

Task<Result<void>> Stage::prepare(kv::Transaction& turn, std::shared_ptr<Handle> lock) {
  prepared_.clear();
  std::string intent;
  for (auto& [name, move] : std::exchange(added_, {})) {
    storage::putString(intent, name);
    storage::putVarint(intent, move.file.value);
    prepared_.push_back(std::move(move));
  }
  if (prepared_.empty()) co_return {};
  turn.put(kIntentKey, std::move(intent));
  CO_TRY(co_await findDirectory());
  co_return co_await forEach(reactor_, prepared_.size(),
                             [&](size_t i) { return link(prepared_[i], lock); });
}

// New names come first: a snapshot in the middle of a rename still has the document.
Task<Result<void>> Stage::apply(std::shared_ptr<Handle> lock) {
  std::vector<Move> moves = std::exchange(prepared_, {});
  const auto removals = std::ranges::partition(moves, [](const Move& m) { return !!m.file; });
  CO_TRY(co_await forEach(reactor_, moves.size() - removals.size(),
                          [&](size_t i) { return finish(moves[i], lock); }));
  co_return co_await forEach(reactor_, removals.size(),
                             [&](size_t i) { return finish(removals[i], lock); });
}

Task<Result<void>> Stage::recover(kv::Transaction& stored, std::shared_ptr<Handle> lock) {
  CO_TRY(co_await findDirectory());
  auto entries = co_await namesIn(fs_, staged_);
  CO_TRY(entries);
  std::set<std::string> left;
  for (DirEntry& entry : *entries)
    (entry.name.ends_with(".json") ? notes_ : left).insert(std::move(entry.name));
  auto intent = co_await stored.get(kIntentKey);
  CO_TRY(intent);
  prepared_.clear();
  for (storage::Decoder in(*intent); !in.atEnd();) {
    Move move{std::string(in.string()), InodeId(in.varint()), {}};
    Result<InodeId> toRemove;
    if (!move.file) toRemove = co_await current(move.name);
    CO_TRY(toRemove);
    if (*toRemove || left.erase(std::to_string(move.file.value)) != 0)
      prepared_.push_back(std::move(move));
  }
  for (const std::string& name : left) CO_TRY(co_await fs_.unlink(staged_, name, {}, lock));
  co_return co_await apply(std::move(lock));
}

}  // namespace cairn::client::views::documents

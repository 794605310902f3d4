#include "client/views/documents/stage.h"

#include "client/views/documents/document_file.h"
#include "client/views/state_directory.h"

namespace cairn::client::views::documents {

namespace {
// The moves of the last turn that had any (FORMAT.md).
constexpr const char* kIntentKey = "p";
constexpr const char* kStagedName = "staged";
constexpr Duration kNotesInterval = 5s;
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
  auto attr = co_await findOrMakeDirectory(fs_, state_, kStagedName, 0700, owner_);
  CO_TRY(attr);
  staged_ = attr->ino;
  co_return {};
}

Task<Result<std::set<std::string>>> Stage::listDirectory() {
  nextRefresh_ = reactor_.now() + kNotesInterval;
  if (!staged_) {  // a reader must not need room for the directory
    auto attr = co_await fs_.lookup(state_, kStagedName);
    if (!attr && attr.error().code == Errc::kNotFound) co_return std::set<std::string>{};
    CO_TRY(attr);
    staged_ = attr->ino;
  }
  auto entries = co_await namesIn(fs_, staged_);
  CO_TRY(entries);
  std::set<std::string> files;
  for (DirEntry& entry : *entries)
    (entry.name.ends_with(".json") ? notes_ : files).insert(std::move(entry.name));
  co_return files;
}

// A note does not change the log, so it causes no call of recover(). `staged_` is known as soon as
// the catalog has a document.
Task<Result<void>> Stage::refreshNotes() {
  if (staged_ && reactor_.now() >= nextRefresh_) CO_TRY(co_await listDirectory());
  co_return {};
}

Task<Result<void>> Stage::removeUnlogged(std::string name, Caller caller,
                                         std::shared_ptr<Handle> lock) {
  CO_TRY(co_await findDirectory());
  auto noted = co_await fs_.mknod(staged_, name, S_IFREG | 0600, 0, owner_);
  if (!noted && noted.error().code == Errc::kQuota) {
    // Another name of an existing empty file needs no inode.
    auto empty = co_await fs_.lookup(state_, kv::kWriteLockName);
    CO_TRY(empty);
    noted = co_await fs_.link(empty->ino, staged_, name, caller, lock);
  }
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

Task<Result<void>> Stage::prepareMove(Move& move, std::shared_ptr<Handle> lock) {
  if (!move.file) co_return co_await kv::Store::assign(current(move.name), move.removed);
  CO_TRY(co_await fs_.link(move.file, staged_, std::to_string(move.file.value), move.caller, lock));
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
  for (auto& [name, move] : std::exchange(added_, {})) prepared_.push_back(std::move(move));
  if (prepared_.empty()) co_return {};
  CO_TRY(co_await findDirectory());
  CO_TRY(co_await forEach(reactor_, prepared_.size(),
                          [&](size_t i) { return prepareMove(prepared_[i], lock); }));
  std::erase_if(prepared_, [](const Move& move) { return !move.file && !move.removed; });
  std::string intent;
  for (const Move& move : prepared_) {
    storage::putString(intent, move.name);
    storage::putVarint(intent, move.file.value);
    if (move.file) continue;
    storage::putString(intent, "");
    storage::putVarint(intent, move.removed.value);
  }
  turn.put(kIntentKey, std::move(intent));
  co_return {};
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

Task<Result<std::vector<Stage::Move>>> Stage::unfinished(kv::Transaction& stored,
                                                         std::set<std::string>& staged) {
  auto intent = co_await stored.get(kIntentKey);
  CO_TRY(intent);
  std::vector<Move> listed, moves;
  for (storage::Decoder in(*intent); !in.atEnd();) {
    Move move{std::string(in.string()), InodeId(in.varint()), {}};
    if (!move.name.empty())
      listed.push_back(std::move(move));
    else if (!listed.empty())
      listed.back().removed = move.file;
  }
  for (Move& move : listed) {
    if (move.file) {
      if (staged.erase(std::to_string(move.file.value)) == 0) continue;
    } else {
      // A mount with -o noviews can have given the name to another file.
      auto named = co_await current(move.name);
      CO_TRY(named);
      if (!*named || (move.removed && move.removed != liveOf(*named))) continue;
    }
    moves.push_back(std::move(move));
  }
  co_return moves;
}

Task<Result<void>> Stage::readPending(kv::Transaction& stored) {
  if (!pendingRead_) CO_TRY(co_await findPending(stored));
  pendingRead_ = true;
  co_return {};
}

Task<Result<void>> Stage::findPending(kv::Transaction& stored) {
  auto staged = co_await listDirectory();
  CO_TRY(staged);
  auto moves = co_await unfinished(stored, *staged);
  CO_TRY(moves);
  pending_.clear();
  for (const Move& move : *moves) pending_[move.name] = move.file;
  co_return {};
}

std::optional<std::pair<InodeId, std::string>> Stage::locate(std::string name) const {
  const auto change = pending_.find(name);
  if (change == pending_.end()) return std::pair(collection_, std::move(name));
  if (!change->second) return std::nullopt;
  return std::pair(staged_, std::to_string(change->second.value));
}

Task<Result<void>> Stage::recover(kv::Transaction& stored, std::shared_ptr<Handle> lock) {
  const auto done = co_await finishLastTurn(stored, std::move(lock));
  if (!done && refusesChanges(done.error()))
    CO_TRY(co_await findPending(stored));
  else
    pending_.clear();
  co_return done;
}

Task<Result<void>> Stage::finishLastTurn(kv::Transaction& stored, std::shared_ptr<Handle> lock) {
  auto left = co_await listDirectory();
  CO_TRY(left);
  CO_TRY(co_await kv::Store::assign(unfinished(stored, *left), prepared_));
  for (const std::string& name : *left) CO_TRY(co_await fs_.unlink(staged_, name, {}, lock));
  co_return co_await apply(std::move(lock));
}

}  // namespace cairn::client::views::documents

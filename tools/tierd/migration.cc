#include "tools/tierd/migration.h"

#include <algorithm>
#include <functional>

#include "common/base/text.h"
#include "tools/tierd/migration_checks.h"
#include "tools/tierd/rule_text.h"

namespace cairn::tiering {
namespace {

// The limit for one round. A program may set the old layout again and again.
constexpr int kLayoutSearches = 3;

enum class IfBusy : uint8_t { kWait, kFail };

// Like the mover, this waits out a restart of the MDS, and a mount that does not answer (kBusy).
template <class Request>
std::invoke_result_t<Request> withPatience(Reactor& reactor, Request request,
                                           IfBusy ifBusy = IfBusy::kWait) {
  const TimePoint deadline = reactor.now() + kCommandPatience;
  while (true) {
    auto reply = co_await request();
    const bool away = !reply && (reply.error().retryable() ||
                                 (reply.error().code == Errc::kBusy && ifBusy == IfBusy::kWait));
    if (!away || reactor.now() >= deadline) co_return reply;
    co_await sleepFor(reactor, kBetweenTries);
  }
}

}  // namespace

Task<Result<InMessage>> Migration::ask(Link::Fill fill) {
  co_return co_await withPatience(reactor_, [&] { return link_.ask(fill); });
}

Task<Result<std::string>> Migration::pathOf(InodeId ino) {
  auto reply = co_await ask([ino](auto request) { request.setPath(ino.value); });
  CO_TRY(reply);
  const auto path = tierReply(*reply).getPath();
  if (path.size() == 0) co_return "inode " + std::to_string(ino.value);
  co_return std::string(path.begin(), path.end());
}

Task<Result<void>> Migration::search(Kind kind, Visit visit) {
  std::vector<uint8_t> cursor;
  do {
    auto reply = co_await ask([&](auto request) {
      auto args = request.initUsers();
      args.setPool(from_.value);
      args.setKind(kind);
      if (!cursor.empty()) args.setCursor({cursor.data(), cursor.size()});
    });
    CO_TRY(reply);
    const Page page = tierReply(*reply).getUsers();
    CO_TRY(co_await std::invoke(visit, this, page));
    cursor.assign(page.getCursor().begin(), page.getCursor().end());
  } while (!cursor.empty());
  co_return Result<void>{};
}

Move Migration::moveOf(schema::TierEntry::Reader entry) const {
  Move move{FileInfo::read(entry), {to_}, Reason::kMigration};
  move.file.addChunks(entry.getChunks(), entry.getDensity());
  return move;
}

Task<Result<void>> Migration::count(Page page) {
  for (auto entry : page.getFiles()) {
    const uint64_t bytes = moveOf(entry).file.bytes();
    left_.users.chunks += entry.getChunks().size();
    left_.users.bytes += bytes;
    if (entry.getUncounted()) left_.doubtfulBytes += bytes;
  }
  left_.heldChunks += page.getHeldChunks();
  if (snapshots_) left_.users.keptChunks = left_.heldChunks;
  for (auto s : page.getSnapshots())
    if (left_.snapshots.size() < kMaxNamedSnapshots)
      left_.snapshots.emplace(s.getDirectory(),
                              std::string(s.getName().begin(), s.getName().end()));
  left_.users.layouts = page.getLayoutCount();
  left_.unfreedChunks =
      page.getChunkCount() - std::min(page.getChunkCount(), left_.users.chunks + left_.heldChunks);
  co_return Result<void>{};
}

Task<Result<void>> Migration::survey() {
  left_ = {};
  policies_.clear();
  CO_TRY(co_await search(Kind::FILES, &Migration::count));
  CO_TRY(co_await search(Kind::SNAPSHOTS, &Migration::count));
  auto policies = co_await withPatience(reactor_, [this] { return link_.policies(false); });
  CO_TRY(policies);
  for (const auto& [policy, directory, path] : *policies) {
    const Policy replaced = policy.withPoolReplaced(from_, to_);
    if (replaced.rule && !replaced.rule.check())
      co_return fail(
          Errc::kInvalid,
          "the tiering rule of " + quotedName(path) + " names both " +
              poolText(link_.map(), from_) + " and " + poolText(link_.map(), to_) +
              ", and a pool can be only one stage; " +
              (path.starts_with('/')
                   ? "drop one of the two with: cairn tier set"
                   : "if the directory was removed, end the programs that still use it"));
    if (replaced != policy) policies_.push_back(policy.ino.value);
  }
  left_.users.policies = policies_.size();
  co_return Result<void>{};
}

Result<void> Migration::checkPools() const {
  const ClusterMap& map = link_.map();
  if (map.pool(from_) == nullptr || map.pool(to_) == nullptr)
    return fail(Errc::kNotFound, "one of the two pools was removed; see: cairn pool ls");
  return checkTakesWrites(map, *map.pool(to_));
}

Task<Result<void>> Migration::prepare() {
  CO_TRY(co_await survey());
  CO_TRY(co_await withPatience(reactor_, [this] { return link_.refresh(); }));
  if (left_.users.count() == 0) co_return Result<void>{};
  CO_TRY(checkPools());
  const ClusterMap& map = link_.map();
  co_return checkRoomToMigrate(map, *map.pool(from_), *map.pool(to_), left_.users.bytes,
                               left_.doubtfulBytes);
}

Task<Result<InMessage>> Migration::askToReplace(std::span<const uint64_t> inodes) {
  co_return co_await link_.ask([&](auto request) {
    auto args = request.initReplacePool();
    args.setFrom(from_.value);
    args.setTo(to_.value);
    args.setInodes(kj::arrayPtr(inodes.data(), inodes.size()));
  });
}

// Leaves the inodes of silent clients to awaitBlocked(), so that they do not hold up the others.
Task<Result<void>> Migration::replaceIn(std::span<const uint64_t> inodes, uint64_t& counter) {
  while (!inodes.empty()) {
    const auto batch = inodes.first(std::min<size_t>(inodes.size(), kInodesPerReplacement));
    inodes = inodes.subspan(batch.size());
    auto done = co_await withPatience(reactor_, [&] { return askToReplace(batch); }, IfBusy::kFail);
    if (done) {
      counter += batch.size();
      for (uint64_t ino : batch) blocked_.erase(ino);
    } else if (done.error().code != Errc::kBusy) {
      co_return fail(done.error());
    } else if (batch.size() > 1) {  // the error does not say which inode is the cause
      CO_TRY(co_await replaceIn(batch.first(batch.size() / 2), counter));
      CO_TRY(co_await replaceIn(batch.subspan(batch.size() / 2), counter));
    } else {
      blocked_.insert_or_assign(batch.front(), done.error());
      // After a restart of the MDS, one silent client blocks all inodes.
      if (blocked_.size() == kInodesPerReplacement) CO_TRY(co_await awaitBlocked());
    }
  }
  co_return Result<void>{};
}

Task<Result<void>> Migration::awaitBlocked() {
  for (const auto& [ino, cause] : std::exchange(blocked_, {})) {
    const std::span<const uint64_t> one(&ino, 1);
    auto done = co_await askToReplace(one);
    if (!done) {
      auto path = co_await pathOf(InodeId(ino));
      CO_TRY(path);
      if (onWait) onWait(quotedName(*path) + ": " + cause.message);
      done = co_await withPatience(reactor_, [&] { return askToReplace(one); });
      if (!done && done.error().code == Errc::kBusy)
        done.error().message.insert(0, quotedName(*path) + ": ");
      CO_TRY(done);
    }
    ++(std::ranges::count(policies_, ino) != 0 ? done_.policies : done_.layouts);
  }
  co_return Result<void>{};
}

Task<Result<void>> Migration::changeLayouts(Page page) {
  std::vector<uint64_t> inodes;
  for (uint64_t ino : page.getLayouts()) inodes.push_back(ino);
  co_return co_await replaceIn(inodes, done_.layouts);
}

Task<Result<void>> Migration::moveFiles(Page page) {
  std::vector<Move> moves;
  for (auto entry : page.getFiles())
    if (!blocked_.contains(entry.getIno())) moves.push_back(moveOf(entry));
  co_return co_await moveAll(std::move(moves));
}

// Each version becomes a clone of the next newer one, so the newest must move first. The next page
// may have newer versions of this page's last index. So that index is postponed to the next page.
Task<Result<void>> Migration::moveKept(Page page) {
  std::vector<Move> moves = std::exchange(postponed_, {});
  for (auto entry : page.getFiles()) {
    if (!moves.empty() && moves.back().file.ino.value == entry.getIno())
      moves.back().file.addChunks(entry.getChunks(), 1);
    else
      moves.emplace_back(moveOf(entry)).kept = true;
  }
  if (!moves.empty() && page.getCursor().size() != 0) {
    const uint32_t last = moves.back().file.chunks.back().index;
    postponed_ = {moves.back()};
    std::erase_if(postponed_[0].file.chunks, [&](const auto& c) { return c.index != last; });
    std::erase_if(moves.back().file.chunks, [&](const auto& c) { return c.index == last; });
  }
  for (Move& move : moves) std::ranges::reverse(move.file.chunks);
  co_return co_await moveAll(std::move(moves));
}

Task<Result<void>> Migration::moveAll(std::vector<Move> moves) {
  uint64_t& movedChunks = !moves.empty() && moves[0].kept ? done_.keptChunks : done_.chunks;
  std::optional<Error> failed;
  Result<void> usable;  // fails if the cause of a failure concerns further files too
  const auto done = [&](const Move& move, const Result<void>& outcome) {
    if (outcome || !usable || outcome.error().code == Errc::kStale) return;
    failed = outcome.error();
    if (failures_.size() < kMaxFailures) failures_.emplace(move.file.ino, *failed);
    // The mover reports a retryable error only after kCommandPatience.
    usable = failed->retryable() ? outcome : checkPools();
  };
  const auto moved = [&](std::span<const FileChunk> chunks) {
    movedChunks += chunks.size();
    for (const FileChunk& chunk : chunks) done_.bytes += chunk.bytes;
  };
  const uint64_t before = movedChunks;
  Mover mover(link_, stop_,
              {.sharePercent = sharePercent_,
               .wanted = [&] { return usable.has_value(); },
               .done = done,
               .moved = moved});
  co_await mover.run(moves);
  if (failed && failed->code == Errc::kNoSpace && movedChunks == before) co_return fail(*failed);
  co_return usable;
}

// A pool can be removed only when the OSDs have deleted the sources of the moves.
Task<Result<void>> Migration::awaitFreeing() {
  if (left_.unfreedChunks == 0) co_return Result<void>{};
  TimePoint progressed = reactor_.now();
  // Only a new minimum is progress: a writer can make the count rise and fall for ever.
  uint64_t fewest = left_.unfreedChunks;
  while (fewest != 0 && reactor_.now() - progressed < kCommandPatience) {
    co_await sleepFor(reactor_, kBetweenTries);
    CO_TRY(co_await search(Kind::NONE, &Migration::count));
    if (left_.unfreedChunks >= fewest) continue;
    fewest = left_.unfreedChunks;
    progressed = reactor_.now();
  }
  // The count includes the chunks that a writer or another mover has added meanwhile.
  co_return co_await survey();
}

Task<Result<void>> Migration::run() {
  for (bool first = true; left_.users.count() != 0; first = false) {
    const uint64_t before = left_.users.count();
    failures_.clear();
    // Rules and pins come first, because they send data into their pools.
    CO_TRY(co_await replaceIn(policies_, done_.policies));
    // A file that is made during a search may still inherit the old layout.
    for (int i = 0; i < kLayoutSearches; ++i) {
      const uint64_t changed = done_.layouts;
      CO_TRY(co_await search(Kind::LAYOUTS, &Migration::changeLayouts));
      if (done_.layouts == changed) break;
    }
    CO_TRY(co_await search(Kind::FILES, &Migration::moveFiles));
    if (snapshots_) CO_TRY(co_await search(Kind::KEPT, &Migration::moveKept));
    const bool skipped = !blocked_.empty();
    CO_TRY(co_await awaitBlocked());
    CO_TRY(co_await survey());
    // Writers add chunks until the layouts have changed, so the first round may gain nothing.
    if (left_.users.count() >= before && !first && !skipped) co_return Result<void>{};
  }
  failures_.clear();
  co_return co_await awaitFreeing();
}

}  // namespace cairn::tiering

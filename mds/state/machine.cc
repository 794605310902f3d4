#include "mds/state/machine.h"

#include <sys/stat.h>

#include <algorithm>

#include "common/base/assert.h"
#include "common/base/snapshot_inodes.h"
#include "mds/audit/describe.h"
#include "mds/ops/ops.h"
#include "mds/ops/plan.h"
#include "mds/state/keys.h"

namespace cairn::mds {
namespace {

constexpr size_t kScratchWords = 4096;  // 32 KiB: an answer of 1,024 chunks
// About 50 commands. A larger batch would hold requests up for more than a millisecond.
constexpr size_t kBatchBytes = 32 * kKiB;
// Answers a session may leave unacknowledged: bounds the memory and the space of one client.
constexpr size_t kMaxRemembered = 65536;
// Most acknowledged ranges above ackedBelow. Limited because every stored reply repeats them.
constexpr size_t kMaxAnswered = 1024;

// True if the command has a session and a sequence number, and so runs exactly once.
bool isProtected(schema::Command::Reader c) {
  return c.getSession() != 0 && c.getSeq() != 0;
}

Applied failureOf(Error error) {
  Applied a;
  a.code = error.code;
  a.detail = std::move(error.message);
  return a;
}

// Failures of the database or its contents. A command cannot cause these by itself.
bool isStorageFailure(Errc code) {
  return code == Errc::kIo || code == Errc::kCorrupt || code == Errc::kVersion;
}

}  // namespace

bool Inode::isDirectory() const {
  return S_ISDIR(mode);
}
bool Inode::isRegular() const {
  return S_ISREG(mode);
}
bool Inode::isSymlink() const {
  return S_ISLNK(mode);
}

bool Inode::condemns(uint32_t index, ChunkId id) const {
  // Both fields ascend, so the last step with from <= index includes all earlier steps.
  for (auto step = condemned.rbegin(); step != condemned.rend(); ++step)
    if (step->from <= index) return id.value < step->below;
  return false;
}

void Inode::write(schema::Attr::Builder attr) const {
  attr.setIno(ino.value);
  attr.setGeneration(generation);
  attr.setMode(mode);
  attr.setNlink(nlink);
  attr.setUid(uid);
  attr.setGid(gid);
  attr.setRdev(rdev);
  attr.setSize(size);
  attr.setAtimeNs(atimeNs);
  attr.setMtimeNs(mtimeNs);
  attr.setCtimeNs(ctimeNs);
  attr.setBtimeNs(btimeNs);
  attr.setPool(pool.value);
  attr.setChunkCount(chunkCount);
  attr.setTailUnclean(tailUnclean);
  attr.setParent(isDirectory() ? parent.value : 0);
  attr.setChangeVersion(changeVersion);
  attr.setDataVersion(dataVersion);
  attr.setBare(xattrCount == 0);
  attr.setView(view);
  attr.setProtection(protection.flags);
  attr.setSealedUntilNs(protection.sealedUntilNs);
  attr.setWriteOnce(static_cast<bool>(worm));
  attr.setRealmTop(realm == liveOf(ino));
  attr.setUnderQuota(static_cast<bool>(quota));
  attr.setSparse(sparse);
  attr.setBlocks(blocks ? *blocks + 1 : 0);
}

uint64_t Inode::denseBlocks() const {
  return std::min(roundUp(size, kBlockSize), chunkCount * kChunkSize) / kBlockSize;
}

Result<std::unique_ptr<StateMachine>> StateMachine::open(Env& env, const std::string& path,
                                                         size_t cacheBytes, bool create) {
  KvOptions kvOptions;
  kvOptions.createIfMissing = create;
  kvOptions.log = &env.log;
  kvOptions.cacheBytes = cacheBytes / 2;
  auto kv = env.kv.open(env.reactor, path, kvOptions);
  TRY(kv);
  StateOptions options;
  options.cacheBytes = cacheBytes - kvOptions.cacheBytes;
  options.batchBytes = kBatchBytes;
  auto machine = open(std::move(*kv), options);
  if (!machine) {
    Error error = std::move(machine).error();
    error.message = "metadata in " + path + ": " + error.message;
    return fail(std::move(error));
  }
  return machine;
}

Result<std::unique_ptr<StateMachine>> StateMachine::open(std::unique_ptr<Kv> kv,
                                                         StateOptions options) {
  auto machine = std::make_unique<Machine>(std::move(kv), options);
  TRY(machine->load());
  return std::unique_ptr<StateMachine>(std::move(machine));
}

Machine::Machine(std::unique_ptr<Kv> kv, const StateOptions& options)
    : kv_(std::move(kv)),
      state_(*kv_, options.cacheBytes, options.cookieOf != nullptr ? options.cookieOf : nameCookie),
      batchBytes_(options.batchBytes),
      scratch_(kj::heapArray<capnp::word>(kScratchWords)) {
  memset(scratch_.begin(), 0, scratch_.asBytes().size());
}

std::vector<std::pair<PoolId, PgIndex>> Machine::groupsOf(OsdId osd) const {
  const ClusterState& cluster = state_.cluster;
  auto has = [osd](const auto& list) { return std::ranges::find(list, osd) != list.end(); };
  std::set<std::pair<PoolId, PgIndex>> out;
  for (const auto& [id, pool] : cluster.map.pools) {
    const Members& targets = cluster.targets.at(id);
    for (uint32_t i = 0; i < pool.pgs.size(); ++i) {
      const PlacementGroup& group = pool.pgs[i];
      if (has(group.osds) || has(group.joining) || has(group.complete) || has(targets[i]))
        out.emplace_hint(out.end(), id, i);
    }
  }
  for (const auto& [group, away] : cluster.away)
    if (has(away)) out.insert(group);
  return {out.begin(), out.end()};
}

Result<std::vector<Applied>> Machine::apply(LogIndex first,
                                            std::span<const schema::Command::Reader> commands) {
  if (broken_) return fail(*broken_);
  auto stop = [&](Error error) {
    broken_ = error;
    return fail(std::move(error));
  };
  if (state_.counters.old)
    return stop(Error(Errc::kVersion,
                      "the metadata was written by an older cairn-mds that did not stop cleanly: "
                      "start that older cairn-mds once more, and stop it cleanly"));
  if (first.value > applied().value + 1)
    return stop(
        Error(Errc::kCorrupt, "the log continues at command " + std::to_string(first.value) +
                                  ", but the metadata ends at " + std::to_string(applied().value) +
                                  ": they belong to different histories"));
  std::vector<Applied> out(commands.size());
  bool any = false;
  const bool wasMarked = mark().random != 0;
  for (size_t i = 0; i < commands.size(); ++i) {
    LogIndex index(first.value + i);
    if (index <= applied()) continue;
    if (commands[i].getRules() > kCommandRules)
      return stop(Error(Errc::kVersion, "command " + std::to_string(index.value) +
                                            " was logged by a newer cairn-mds; use that release, "
                                            "and stop it cleanly before a downgrade"));
    auto one = applyOne(commands[i]);
    if (!one) return stop(std::move(one).error());
    out[i] = std::move(*one);
    state_.counters.applied = index;
    state_.counters.lastRandom = commands[i].getRandom();
    any = true;
  }
  if (!any) return out;
  state_.txn.put(keys::counters(), encodeCounters(state_.counters));
  // The first mark shuts out older programs, also after a power loss.
  if (!wasMarked && mark().random != 0)
    if (auto written = state_.txn.commit(true); !written) return stop(written.error());
  if (state_.txn.changedBytes() >= batchBytes_) TRY(writeBack());
  return out;
}

Result<ClusterMap> Machine::plan(schema::Plan::Reader changes) {
  return ops::plan(state_, changes);
}

Result<void> Machine::writeBack() {
  if (broken_) return fail(*broken_);  // the changes may end in the middle of a command
  auto written = state_.txn.commit();
  if (!written) broken_ = written.error();
  return written;
}

Task<Result<void>> Machine::sync() {
  CO_TRY(writeBack());
  co_return co_await kv_->sync();
}

Result<std::unique_ptr<KvIterator>> Machine::records() {
  TRY(writeBack());
  return kv_->iterate();
}

// Exactly once: a repeated sequence number of a session gets the stored reply.
Result<Applied> Machine::applyOne(schema::Command::Reader command) {
  if (!isProtected(command)) {
    const SessionId id(command.getSession());
    if (id && !state_.sessions.contains(id)) return failureOf(Error(Errc::kSessionExpired));
    return execute(command);
  }
  const SessionId id(command.getSession());
  const uint64_t seq = command.getSeq();
  auto found = state_.sessions.find(id);
  if (found == state_.sessions.end()) return failureOf(Error(Errc::kSessionExpired));
  Session& session = found->second;
  if (seq < session.ackedBelow || session.answered.contains(seq))
    return failureOf(Error(Errc::kInvalid, "a mutation came again after it was acknowledged"));
  if (session.remembered.contains(seq)) return storedAnswer(id, seq);
  if (session.remembered.size() >= kMaxRemembered)
    return failureOf(Error(Errc::kBusyTryLater, "too many unacknowledged mutations"));
  // Example: after a refused link(a, b), unlink(a) would destroy the file.
  if (command.getBatched().getFollows()) {
    Result<Applied> previous = failureOf(Error(Errc::kBusyTryLater));
    if (session.remembered.contains(seq - 1)) previous = storedAnswer(id, seq - 1);
    if (!previous || previous->code != Errc::kOk) return previous;
  }

  auto done = execute(command);
  TRY(done);
  // Store no reply for a retryable error, or if the command ended its own session.
  if (Error(done->code).retryable() || !state_.sessions.contains(id)) return done;
  // The newest reply also stores the session's acknowledgements. It is not acknowledged itself, so
  // they need no separate record.
  acknowledge(id, session, command);
  session.remembered.insert(seq);
  state_.txn.put(keys::reply(id, seq), encodeReply({session.ackedBelow, session.answered, *done}));
  return done;
}

// Deletes the replies that the session acknowledges. Ignores acknowledgements of this command and
// later ones.
void Machine::acknowledge(SessionId id, Session& session, schema::Command::Reader command) {
  const uint64_t seq = command.getSeq();
  session.ackedBelow = std::max(session.ackedBelow, std::min(command.getAckedBelow(), seq));
  try {
    for (auto range : command.getAnswered()) {
      const bool fits = session.answered.intervals().size() < kMaxAnswered ||
                        session.answered.contains(range.getFrom());
      if (fits && range.getTo() <= seq) session.answered.add(range.getFrom(), range.getTo());
    }
  } catch (const kj::Exception&) {
    // Ignore a malformed list.
  }
  session.ackedBelow = session.answered.endOf(session.ackedBelow);
  session.answered.remove(0, session.ackedBelow);

  auto forget = [&](uint64_t from, uint64_t to) {
    auto it = session.remembered.lower_bound(from);
    for (; it != session.remembered.end() && *it < to; it = session.remembered.erase(it))
      state_.txn.del(keys::reply(id, *it));
  };
  forget(0, session.ackedBelow);
  for (auto [from, to] : session.answered.intervals()) forget(from, to);
}

// One command, with all of its effects or none.
Result<Applied> Machine::execute(schema::Command::Reader command) {
  if (command.getOnlyIfDone())
    return failureOf(Error(Errc::kCanceled, "the change was canceled before it was applied"));
  state_.txn.mark();
  OpContext ctx(state_, command, scratch_.asPtr());
  Result<void> done;
  Result<std::vector<audit::Record>> records;
  try {
    records = describeCommand(state_, command);
    TRY(records);
    done = ops::dispatch(ctx);
    if (done) done = ctx.chargeQuotas();
    if (done) done = ctx.preserveInodes();
  } catch (const kj::Exception& e) {
    // The message has invalid pointers, which its proposer should have caught. Every member of the
    // group sees the same bytes and returns the same error.
    done = fail(Errc::kBadMessage, "malformed command");
  }
  if (state_.txn.failure()) return fail(*state_.txn.failure());
  if (!done) {
    if (isStorageFailure(done.error().code)) return fail(std::move(done).error());
    state_.txn.rollback();
    recordOutcome(state_, std::move(*records), done.error().code);
    return failureOf(std::move(done).error());
  }
  ctx.finish();
  recordOutcome(state_, std::move(*records), Errc::kOk);
  Applied applied;
  applied.reply = ctx.takeReply();
  return applied;
}

}  // namespace cairn::mds

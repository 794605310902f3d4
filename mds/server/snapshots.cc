// Taking, listing and scheduling snapshots.
#include <algorithm>
#include <ctime>

#include "common/base/text.h"
#include "common/cluster/capacity.h"
#include "common/logging/log.h"
#include "common/mirror/ledger_names.h"
#include "common/reactor/pulse.h"
#include "mds/ops/context.h"
#include "mds/ops/snapshot_create.h"
#include "mds/server/admission.h"
#include "mds/server/parent_fill.h"
#include "mds/server/retention.h"
#include "mds/server/server.h"
#include "mds/state/path_finder.h"
#include "mds/state/versions.h"

namespace cairn::mds {
namespace {

// The longest time for which writers are blocked.
constexpr Duration kWritersWait = 5s;
constexpr uint32_t kVersionsAtOnce = 1024;
// A listing counts at most this many versions of removed snapshots, because it blocks other
// requests.
constexpr uint64_t kVersionsCounted = 100'000;

// The name that Samba and Windows recognize as a previous version, in UTC.
std::string nameAt(WallNs ns) {
  const time_t seconds = ns / 1'000'000'000;
  std::tm tm{};
  ::gmtime_r(&seconds, &tm);
  char text[64];
  std::strftime(text, sizeof text, "@GMT-%Y.%m.%d-%H.%M.%S", &tm);
  return text;
}

// Gives the command the request's session and sequence number, so that it is applied only once.
void numberLike(schema::MdsRequest::Reader request, schema::Command::Builder command) {
  command.setSession(request.getSession());
  command.setSeq(request.getSeq());
  command.setAckedBelow(request.getAckedBelow());
  if (request.hasAnswered()) command.setAnswered(request.getAnswered());
  command.setOnlyIfDone(request.getOnlyIfDone());
}

kj::ArrayPtr<const kj::byte> bytesOf(std::string_view text) {
  return {reinterpret_cast<const kj::byte*>(text.data()), text.size()};
}

}  // namespace

// Refuses a wrong request before writers are held up. Returns the directory or file to be kept.
Result<InodeId> Server::checkSnapshot(const Wanted& wanted, bool repeated) {
  if (viewOf(wanted.dir) != 0)
    return fail(Errc::kReadOnly, "the path lies in a snapshot; name a live directory or file");
  if (!wanted.name.empty() && !checkName(std::string_view(wanted.name)))
    return fail(Errc::kInvalid,
                "'" + wanted.name + "' cannot be the name of a snapshot; choose another");
  auto source =
      wanted.file.empty() ? state_.inode(wanted.dir) : state_.lookup(wanted.dir, wanted.file);
  TRY(source);
  if (wanted.file.empty() ? !source->isDirectory() : !source->isRegular())
    return fail(Errc::kInvalid, "only a directory or a regular file can have a snapshot");
  if (repeated) return source->ino;
  // A new snapshot would hide which ones the restore has dropped (RemovedSnapshots::journalLoss).
  if (state_.mapLost())
    return fail(Errc::kBusy, "the restored metadata still waits for the OSDs; see: cairn status");
  for (const Snapshot& s : state_.snapshots())
    TRY(ops::checkNameFree(s, wanted.dir, wanted.file, wanted.name));
  if (!wanted.file.empty()) {
    auto shown = state_.lookup(inView(kListView, wanted.dir), wanted.name);
    if (shown && !isFilesDirectory(shown->ino))
      return fail(Errc::kExists, "a directory above has a snapshot '" + wanted.name +
                                     "', which this one would hide; choose another name");
  }
  if (!space_.problem().empty()) return fail(Errc::kNoSpace, space_.problem());
  // After a snapshot, overwriting a file needs space and deleting it frees none.
  const ClusterMap map = osds_.currentMap();
  if (const Pool* pool = map.pool(source->pool); pool != nullptr && !wanted.evenIfFull)
    if (const Capacity room = capacity(map, *pool); room.bytesFree < room.bytesTotal / 100)
      return fail(
          Errc::kNoSpace,
          "pool '" + pool->name +
              "' is full, so no snapshot was taken; remove files or snapshots, or add an OSD");
  return source->ino;
}

Task<Result<void>> Server::stopWriters(Leases::Freeze& freeze, std::string outcome) {
  CO_TRY(co_await freeze.flush());
  auto closed = co_await freeze.close(kWritersWait);
  CO_TRY(closed);
  if (!*closed) {
    std::string who = "a client";
    for (const auto& debtor : leases_.table().debtors())
      for (const SessionInfo& s : state_.sessions())
        if (s.id == debtor.session) who = "the mount " + s.mount + " on " + s.host;
    co_return fail(Errc::kBusy, who + " has not written back a file within " +
                                    std::to_string(kWritersWait / 1s) + " s, so " + outcome +
                                    "; try again, or unmount it");
  }
  auto fenced = co_await freeze.until(
      [&] { return osds_.adopted() >= state_.fenceEpoch() && freeze.still(); }, kWritersWait);
  CO_TRY(fenced);
  if (!*fenced)
    co_return fail(Errc::kBusy, "an OSD does not know yet that a client has expired, so " +
                                    outcome + "; try again");
  co_return {};
}

// Returns the directory at or above `dir` that a receive or a rollback has changed in part, or 0.
// Any mount can write a ledger, and must not stop the snapshots of a tree that it changes. So only
// read-only directories count.
InodeId Server::halfChangedAbove(InodeId dir) {
  const auto ledgers = state_.lookup(kRootInode, kLedgers);
  while (ledgers && dir != kRootInode && readOnly_.covers(dir)) {
    const auto ledger = state_.lookup(ledgers->ino, ledgerName(dir));
    for (const char* note : {kUnfinishedNote, kRollingBackNote})
      if (ledger && state_.getxattr(ledger->ino, xattrOfNote(note))) return dir;
    const auto inode = state_.inode(dir);
    if (!inode) break;
    dir = inode->parent;
  }
  return {};
}

// The snapshot contains every write made before the request arrived. Before the command is ordered,
// clients have written back and returned their write leases, and expired clients are fenced at
// every OSD. If write B began after write A completed and B is in the snapshot, so is A. Returns
// the snapshot's number.
Task<Result<uint64_t>> Server::takeSnapshot(Wanted wanted, Caller& caller,
                                            schema::MdsRequest::Reader request) {
  const InodeId dir = wanted.dir;
  std::string& name = wanted.name;
  const bool repeated =
      request.getSeq() != 0 && state_.remembers(SessionId{request.getSession()}, request.getSeq());
  const auto source = checkSnapshot(wanted, repeated);
  CO_TRY(source);

  // Every snapshot, also of one file, freezes the chunks of files whose directory is not known.
  // A client to which `dir` is delegated must learn that it can no longer remove it.
  Leases::Freeze freeze(leases_, caller, [&](InodeId ino) {
    return ino == dir || state_.maybeBelow(ino, *source).value_or(true);
  });
  CO_TRY(co_await stopWriters(freeze, "no snapshot was taken"));
  if (wanted.scheduled && halfChangedAbove(dir)) co_return fail(Errc::kWouldBlock);
  // `cairn volume backup` takes a snapshot of one file. Its image must not mix two states.
  if (!wanted.file.empty() && !repeated && halfChangedAbove(dir))
    co_return fail(Errc::kBusy,
                   "a receive, mirror or rollback has changed its directory only in part; try "
                   "again when that is complete, or use an existing snapshot");

  if (name.empty()) name = nameAt(env_.reactor.wallNow());
  Draft draft(64 + (name.size() + wanted.file.size()) / 8 + 2 * request.getAnswered().size() +
              Origin::kWords);
  numberLike(request, draft.command());
  wanted.origin.write(draft.command());
  auto create = draft.mutation().initSnapshotCreate();
  create.setDir(dir.value);
  create.setName(bytesOf(name));
  create.setScheduled(wanted.scheduled);
  if (!wanted.file.empty()) {
    create.setFile(bytesOf(wanted.file));
    create.setFileIno(source->value);
  }
  auto done = co_await proposer_.propose(std::move(draft));
  CO_TRY(done);
  FlatReader reader({reinterpret_cast<const uint8_t*>(done->data()), done->size()});
  co_return reader.root<schema::MdsReply>().getId();
}

Task<Result<OutMessage>> Server::snapshotCreate(schema::MdsRequest::Reader request, RpcPeer& peer) {
  auto args = request.getMutate().getSnapshotCreate();
  const InodeId dir{args.getDir()};
  const Wanted wanted{dir,
                      std::string(nameOf(args.getName())),
                      false,
                      {request.getCaller(), peer.address(), peer.identity().key.id},
                      std::string(nameOf(args.getFile())),
                      args.getEvenIfFull()};
  std::vector<SessionInfo> expired = state_.sessions();
  const auto number = co_await takeSnapshot(wanted, callerOf(peer), request);
  CO_TRY(number);
  std::erase_if(expired, [&](const SessionInfo& s) { return !state_.map().fenced(s.id); });
  auto made = state_.snapshots();
  std::erase_if(made, [&](const Snapshot& s) { return s.number != *number; });
  auto out = snapshots(std::move(made));
  CO_TRY(out);
  for (auto info : out->body<schema::MdsReply>().getSnapshots()) {
    auto names = info.initExpired(static_cast<uint32_t>(expired.size()));
    for (uint32_t i = 0; i < names.size(); ++i)
      names.set(i, expired[i].mount + " on " + expired[i].host);
  }
  co_return out;
}

// mkdir and rmdir in `.snap`.
Task<Result<OutMessage>> Server::changeSnapshots(schema::MdsRequest::Reader request,
                                                 RpcPeer& peer) {
  auto m = request.getMutate();
  const SessionId session{request.getSession()};
  if (isFilesDirectory(InodeId{m.isMake() ? m.getMake().getParent() : m.getRemove().getParent()}))
    co_return fail(Errc::kReadOnly, "snapshots are read-only");
  const Origin origin{request.getCaller(), peer.address(), peer.identity().key.id};
  if (m.isMake()) {
    const InodeId list{m.getMake().getParent()};
    const std::string name(nameOf(m.getMake().getName()));
    CO_TRY(co_await takeSnapshot({.dir = liveOf(list), .name = name, .origin = origin},
                                 callerOf(peer), request));
    auto made = state_.lookup(list, name);
    CO_TRY(made);
    Leases::Grants grants(leases_, session);
    co_return queries_.entry(*made, grants);
  }
  const InodeId dir = liveOf(InodeId{m.getRemove().getParent()});
  const auto name = nameOf(m.getRemove().getName());
  const auto all = state_.snapshots();
  const bool above =
      std::ranges::none_of(all, [&](const Snapshot& s) { return s.isAt(dir, name); });
  if (above && !state_.remembers(session, request.getSeq()) &&
      state_.lookup(InodeId{m.getRemove().getParent()}, name))
    co_return fail(Errc::kPermission, "it is a snapshot of a directory above: remove it there");
  Draft draft(64 + name.size() / 8 + 2 * request.getAnswered().size() + Origin::kWords);
  numberLike(request, draft.command());
  origin.write(draft.command());
  auto remove = draft.mutation().initSnapshotRemove();
  remove.setDir(dir.value);
  remove.setName(m.getRemove().getName());
  CO_TRY(co_await proposer_.propose(std::move(draft)));
  (void)co_await removedSnapshots_.journal();
  co_return answerOf({});
}

// Call before an automatic removal of DIR/.snap/NAME. Fails with kBusy if the snapshot is in use.
// While the returned guard lives, requests for locks in the snapshot wait.
Result<RemovalGate::Guard> Server::claimUnused(InodeId dir, std::string_view name) {
  // After a restart, the locks of a session are unknown until it has listed them.
  if (sessions_.unreclaimed() != 0) return fail(Errc::kBusy, "the snapshot may be in use");
  for (const Snapshot& s : state_.snapshots()) {
    if (!s.isAt(dir, name)) continue;
    TRY(snapshotUses_.checkRemovable(s));
    return removals_.enter(inView(s.view, {}));
  }
  return RemovalGate::Guard();
}

std::vector<Snapshot> Server::snapshotsOfSource(InodeId dir) {
  auto all = state_.snapshots();
  if (dir) std::erase_if(all, [dir](const Snapshot& s) { return s.home() != dir; });
  return all;
}

Result<OutMessage> Server::snapshotChunks(schema::SnapshotPlace::Reader after) {
  LogIndex position{after.getPosition()};
  auto chunks = state_.onlyHeldBy(after.getNumber(), position, kChunksListed);
  TRY(chunks);
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initChunkList();
  reply.initNext().setPosition(position.value);
  reply.setEnd(!position);
  // One command can have added more than a page of chunks to the snapshot.
  auto list = reply.initChunks(static_cast<uint32_t>(chunks->size()));
  for (uint32_t i = 0; i < list.size(); ++i) {
    list[i].setIndex((*chunks)[i].index);
    list[i].setChunk((*chunks)[i].id.value);
    list[i].setPool((*chunks)[i].pool.value);
    list[i].setWritten((*chunks)[i].written);
  }
  return out;
}

Task<Result<OutMessage>> Server::snapshotChanges(schema::SnapshotChanges::Reader args,
                                                 RpcPeer& peer) {
  const InodeId before{args.getBefore()}, after{args.getAfter()};
  const ChangedDirectories::Cursor from{args.getPlace().getNumber(),
                                        LogIndex{args.getPlace().getPosition()}};
  if (!inSnapshot(after) && from.snapshot == 0) {
    Leases::Freeze writers(leases_, callerOf(peer), [&](InodeId ino) {
      return state_.maybeBelow(ino, after).value_or(true);
    });
    CO_TRY(co_await writers.flush());
  }
  auto page = state_.changedDirectories(before, after, from, kVersionsAtOnce);
  CO_TRY(page);
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initChangedDirectories();
  auto dirs = reply.initDirs(static_cast<uint32_t>(page->dirs.size()));
  for (uint32_t i = 0; InodeId dir : page->dirs) dirs.set(i++, dir.value);
  reply.setAnywhere(page->anywhere);
  reply.initNext().setNumber(page->next.snapshot);
  reply.getNext().setPosition(page->next.after.value);
  co_return out;
}

Result<OutMessage> Server::snapshots(std::vector<Snapshot> all, uint64_t pageFrom) {
  constexpr size_t kPageBytes = 512 * kKiB, kEntryBytes = 96;
  std::erase_if(all, [&](const Snapshot& s) { return s.number < pageFrom; });
  const auto users = snapshotUses_.users();
  std::map<InodeId, std::string> paths;
  PathFinder finder(state_);
  uint32_t count = 0;
  for (size_t bytes = 0; count < all.size() && (pageFrom == 0 || bytes < kPageBytes); ++count) {
    const Snapshot& s = all[count];
    if (!paths.contains(s.home())) {
      auto path = finder.of(s.home());
      TRY(path);
      paths[s.home()] = std::move(*path);
    }
    bytes += kEntryBytes + paths[s.home()].size() + s.name.size() + s.file.size();
    if (users.contains(s.number)) bytes += users.at(s.number).size();
  }
  OutMessage out;
  auto reply = out.body<schema::MdsReply>();
  if (count < all.size()) reply.setNextSnapshots(all[count].number);
  auto list = reply.initSnapshots(count);
  uint64_t countable = kVersionsCounted;
  for (uint32_t i = 0; i < list.size(); ++i) {
    const Snapshot& s = all[i];
    list[i].setNumber(s.number);
    list[i].setDir(s.home().value);
    list[i].setName(bytesOf(s.name));
    list[i].setTimeNs(s.timeNs);
    list[i].setRemoved(s.removed);
    if (s.lockedAt(env_.reactor.wallNow())) list[i].setLockedUntilNs(s.lockedUntilNs);
    list[i].setInUse(users.contains(s.number));
    if (list[i].getInUse()) list[i].setUsedBy(users.at(s.number).c_str());
    list[i].setPath(bytesOf(paths.at(s.home())));
    if (s.isOfFile()) list[i].setFile(bytesOf(s.file));
    if (!s.removed) continue;
    auto left = state_.versionsKept(s.number, countable);
    TRY(left);
    list[i].setVersionsLeft(*left);
    list[i].setMoreLeft(*left >= countable);
    countable -= std::min(countable, *left);
  }
  return out;
}

// An older client would overwrite protected or read-only files, or frozen chunks.
Result<void> Server::checkMayWrite(SessionId session, InodeId ino) {
  if (viewOf(ino) != 0) return fail(Errc::kReadOnly, "snapshots are read-only");
  if (!sessions_.respectsProtection(session))
    if (auto inode = state_.inode(ino)) TRY(inode->protection.allowsChanging());
  if (!sessions_.knowsReadOnly(session)) TRY(readOnly_.check(ino));
  if (sessions_.replacesFrozen(session)) return {};
  auto frozen = state_.holdsFrozen(ino);
  TRY(frozen);
  if (!*frozen) return {};
  return fail(Errc::kReadOnly,
              "a snapshot holds data of inode " + std::to_string(ino.value) +
                  ", and a client of this version would overwrite that data: update the client");
}

Result<OutMessage> Server::schedules() {
  const auto& all = state_.schedules();
  OutMessage out;
  auto list = out.body<schema::MdsReply>().initSchedules(static_cast<uint32_t>(all.size()));
  uint32_t i = 0;
  PathFinder finder(state_);
  for (const auto& [dir, schedule] : all) {
    auto path = finder.of(dir);
    TRY(path);
    list[i].setDir(dir.value);
    list[i].setEverySec(schedule.everySec);
    list[i].setKeep(schedule.keep);
    list[i].setLockSec(schedule.lockSec);
    list[i].setPath(bytesOf(*path));
    ++i;
  }
  return out;
}

// Records the parents of files created by older releases. Until that is done, every snapshot counts
// as seeing those files, which is correct but costs more.
Task<void> Server::fillParents() {
  constexpr uint32_t kEntriesAtOnce = 1024;
  constexpr int kRestPerWork = 4;
  if (state_.linkDirsFilled()) co_return;
  env_.log.info("recording the directories of older files");
  for (ParentFill fill(state_, kEntriesAtOnce); !state_.linkDirsFilled();) {
    if (stopped_.isSet()) co_return;
    const TimePoint start = env_.reactor.now();
    Draft draft(64 + kEntriesAtOnce * Inode::kMaxLinkDirs);
    fill.writeCommand(draft.mutation().initFillParents());
    auto done = co_await proposer_.propose(std::move(draft));
    if (!done) co_return;  // the log is closed
    FlatReader reader({reinterpret_cast<const uint8_t*>(done->data()), done->size()});
    fill.takeReply(reader.root<schema::MdsReply>());
    // Quotas wait for parentsFilled(). Nothing waits for linkDirsFilled(), so clients come first.
    if (state_.parentsFilled())
      co_await stopped_.waitFor(kRestPerWork * (env_.reactor.now() - start));
    else
      co_await yield(env_.reactor);
  }
  env_.log.info("the directories of older files are recorded");
}

// A snapshot is due at each multiple of its interval, in UTC: hourly ones on the hour. After an
// outage only one is taken.
Task<void> Server::keepSchedules() {
  constexpr Duration kLook = 1s, kAfterFailure = 1min, kLongWait = 1h;
  // Finding a path lists directories, and status() shows only the first few failures.
  constexpr size_t kPathsFound = 5;
  while (!co_await stopped_.waitFor(kLook)) {
    if (state_.mapLost()) continue;  // see checkSnapshot()
    const auto all = state_.schedules();
    std::erase_if(scheduleRuns_, [&](const auto& entry) { return !all.contains(entry.first); });
    size_t failing = 0;
    const auto nameOfDir = [&](InodeId dir) {
      const std::string path =
          failing++ < kPathsFound ? PathFinder(state_).of(dir).value_or("") : "";
      return path.empty() ? "inode " + std::to_string(dir.value) : quotedName(path);
    };
    for (const auto& [dir, schedule] : all) {
      const int64_t every = int64_t{schedule.everySec} * 1'000'000'000;
      ScheduleRun& run = scheduleRuns_[dir];
      const WallNs now = env_.reactor.wallNow();
      // After the clock was set back, `lastNs` lies in the future; after a small step, even for a
      // new snapshot. To wait for that time could stop the schedule for years.
      if (now / every == schedule.lastNs / every ||
          (schedule.lastNs > now && now / every == run.takenNs / every)) {
        run.problem.clear();
        continue;
      }
      if (env_.reactor.now() < run.notBefore) {
        if (!run.problem.empty()) ++failing;
        continue;
      }
      // takeSnapshot() checks this too, but only after it has paused the receiver.
      if (const InodeId changed = halfChangedAbove(dir)) {
        if (!run.waitsSince) run.waitsSince = env_.reactor.now();
        if (env_.reactor.now() - *run.waitsSince < kLongWait) continue;
        run.notBefore = env_.reactor.now() + kAfterFailure;
        run.problem = "a snapshot schedule has waited over an hour, because " + nameOfDir(changed) +
                      " is partly changed; see WAITING SCHEDULES in cairn-send(7)";
        continue;
      }
      scheduleAttempt_.emplace(dir, env_.reactor.now());
      auto done = co_await keepSchedule(dir);
      scheduleAttempt_.reset();
      if (stopped_.isSet()) co_return;
      if (done) {
        run = {.takenNs = now, .notBefore = {}, .problem = {}, .waitsSince = {}};
        continue;
      }
      if (done.error().code == Errc::kWouldBlock) continue;
      run.notBefore = env_.reactor.now() + kAfterFailure;
      run.problem = "the snapshot schedule of " + nameOfDir(dir) +
                    " fails, and tries again each minute: " + done.error().text();
      env_.log.warning("a scheduled snapshot was not taken",
                       {{"inode", dir.value}, {"reason", done.error().text()}});
      co_await yield(env_.reactor);  // an attempt can fail without suspending
      if (stopped_.isSet()) co_return;
    }
  }
}

// Takes a snapshot and removes those past their retention. Deletes the schedule if its directory is
// gone.
Task<Result<void>> Server::keepSchedule(InodeId dir) {
  auto there = state_.inode(dir);
  if ((!there && there.error().code == Errc::kStale) || (there && there->nlink == 0)) {
    Draft draft;
    draft.mutation().initSnapshotSchedule().setDir(dir.value);
    CO_TRY(co_await proposer_.propose(std::move(draft)));
    co_return Result<void>{};
  }
  CO_TRY(checkWritersInContact(dir));
  const auto taken = co_await takeSnapshot({dir, {}, true}, scheduler_);
  // Also after a failure: removing snapshots may be what frees the space for the next one.
  if (!stopped_.isSet()) CO_TRY(co_await pruneSnapshots(dir));
  CO_TRY(taken);
  co_return Result<void>{};
}

// Retention counts only periods that have a snapshot. So no snapshot ages out while none is taken.
Task<Result<void>> Server::pruneSnapshots(InodeId dir) {
  const auto schedule = state_.schedules().find(dir);
  if (schedule == state_.schedules().end()) co_return Result<void>{};  // it was ended meanwhile
  auto retention = parseRetention(schedule->second.keep);
  CO_TRY(retention);
  auto taken = state_.snapshots();
  std::erase_if(taken,
                [dir](const Snapshot& s) { return s.source != dir || !s.scheduled || s.removed; });
  for (const Snapshot& s : notKept(*retention, std::move(taken))) {
    if (s.lockedAt(env_.reactor.wallNow())) continue;
    const auto unused = claimUnused(dir, s.name);
    if (!unused) {
      env_.log.info("an old snapshot stays",
                    {{"name", s.name}, {"reason", unused.error().message}});
      continue;
    }
    Draft draft(64 + s.name.size() / 8);
    auto remove = draft.mutation().initSnapshotRemove();
    remove.setDir(dir.value);
    remove.setName(bytesOf(s.name));
    auto removed = co_await proposer_.propose(std::move(draft));
    // A user may have removed or locked it meanwhile.
    if (!removed && removed.error().code != Errc::kNotFound &&
        removed.error().code != Errc::kPermission)
      co_return fail(removed.error());
  }
  co_return Result<void>{};
}

}  // namespace cairn::mds

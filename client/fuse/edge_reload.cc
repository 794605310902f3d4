// The part of FuseEdge that hands the mount over to a new program, and takes it over from the old
// one. README.md has the steps.
#include <linux/fuse.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>

#include "client/core/decode.h"
#include "client/fuse/control.h"
#include "client/fuse/edge.h"
#include "common/daemon/daemon.h"
#include "common/logging/log.h"
#include "common/reactor/system_clock.h"

namespace cairn::client {

namespace {

// The longest wait for a moment at which nothing is in progress.
constexpr Duration kLongestSettling = 5s;
// Dozens of events in all components can end that wait, so it is checked at intervals.
constexpr Duration kSettlingCheck = 1ms;
// A notification that takes longer probably waits for a request that the edge has not read.
constexpr Duration kLongestNotification = 10ms;

}  // namespace

// ---- Holding requests back ----

void FuseEdge::hold(bool on) {
  if (on == holding()) return;
  if (on) {
    serving_.reset();
    heldAt_ = reactor.now();
    for (const auto& [unique, wait] : lockWaits) wait->interrupt();
    return;
  }
  serving_.set();
  for (auto& [unique, request] : std::exchange(parked_, {})) dispatch(request);
}

void FuseEdge::park(uint64_t unique, std::string request) {
  if (!expected(unique) || !mounted_) return;
  if (holding())
    parked_[unique] = std::move(request);
  else
    dispatch(request);
}

bool FuseEdge::interruptsParked(std::span<const uint8_t> request) {
  fuse_interrupt_in interrupt{};
  std::memcpy(&interrupt, request.data() + sizeof(fuse_in_header), sizeof interrupt);
  if (parked_.erase(interrupt.unique) == 0) return false;
  (void)tell(interrupt.unique, EINTR, {});
  return true;
}

// ---- Handing over ----

// The errors are those of Succession::settle().
Result<void> FuseEdge::settle() {
  const TimePoint now = reactor.now();
  if (names_.any()) return fail(Errc::kBusy, "the kernel still has names cached");
  if (unforgotten_ != 0 || (notifying_ != 0 && now - notifiedAt_ > kLongestNotification))
    return fail(Errc::kBusy, "the kernel is dropping a file from its cache");
  if (replays.any()) return fail(Errc::kBusy, "cairn watch is passing an event to inotify");
  if (load_.findingJobs()) return fail(Errc::kBusy, "a control group is being read for cairn top");
  TRY(fs.succession().settle());
  // The request for the reload is running too.
  if (running_ > 1 || notifying_ != 0 || forgettingAll_ || drops_.anyUnderWay())
    return fail(Errc::kBusyTryLater, "a request is in progress");
  for (const auto& [id, file] : open_)
    if (file->failed.any(now)) return fail(Errc::kBusy, "a direct write has just failed");
  return {};
}

Task<Result<void>> FuseEdge::reload(uint64_t unique) {
  if (std::exchange(reloading_, true)) co_return fail(Errc::kBusy, "another reload is running");
  names_.suspend(true);
  load_.suspend(true);
  Result<void> done = co_await successor.check();
  if (done) done = co_await handOverWhenSettled(unique);
  if (done) co_return done;
  hold(false);
  names_.suspend(false);
  load_.suspend(false);
  reloading_ = false;
  env.log.warning("the mount was not reloaded", {{"reason", done.error().message}});
  co_return done;
}

Task<Result<void>> FuseEdge::handOverWhenSettled(uint64_t unique) {
  const TimePoint deadline = reactor.now() + kLongestSettling;
  while (true) {
    if (!mounted_ || refusing_ || co_await unwanted())
      co_return fail(Errc::kCanceled, "the command or the mount has ended");
    const Result<void> settled = settle();
    if (settled) break;
    if (reactor.now() >= deadline)
      co_return fail(Errc::kBusy, settled.error().message + "; try again when that has changed");
    hold(settled.error().code == Errc::kBusyTryLater);
    if (refills.waiting()) (void)takeRequests();
    co_await gone_.waitFor(kSettlingCheck);
  }
  // No other task may run from here until abandon() has stopped the filesystem.
  capnp::MallocMessageBuilder message;
  save(message.initRoot<schema::Handover>(), unique);
  CO_TRY(successor.keep(message, fuse_session_fd(session_)));
  env.log.info("handing the mount over", {{"files", open_.size()}});
  handedOver_ = true;
  mounted_ = false;
  endServing();
  co_await fs.abandon();
  co_return Result<void>{};
}

void FuseEdge::save(schema::Handover::Builder out, uint64_t unique) const {
  auto edge = out.initEdge();
  edge.setInit(bytes(init_));
  edge.setTop(top_.value);
  edge.setRequest(unique);
  const TimePoint pausedAt = holding() ? heldAt_ : reactor.now();
  edge.setPausedAtNs((pausedAt - TimePoint{} - suspendedTime(reactor.clock())) / 1ns);
  edge.setSuspendedNs(suspended_ / 1ns);
  auto lookups = edge.initLookups(static_cast<uint32_t>(known_.size()));
  for (uint32_t i = 0; const auto& [ino, inode] : known_) {
    lookups[i].setIno(ino.value);
    lookups[i].setGeneration(inode.generation);
    lookups[i].setType(inode.type);
    lookups[i].setReplaced(inode.replaced);
    lookups[i++].setCount(inode.lookups);
  }
  auto directories = edge.initDirectories(static_cast<uint32_t>(openDirs.size()));
  for (uint32_t i = 0; const auto& [id, dir] : openDirs) {
    auto saved = directories[i++];
    saved.setId(id);
    saved.setIno(dir->ino.value);
    saved.setQuiet(dir->quiet);
    saved.setNamesSnap(dir->namesSnap);
  }
  auto waits = edge.initLockWaits(static_cast<uint32_t>(parked_.size()));
  for (uint32_t i = 0; const auto& [id, request] : parked_) waits.set(i++, bytes(request));
  Handles handles;
  auto files = edge.initFiles(static_cast<uint32_t>(open_.size()));
  for (uint32_t i = 0; const auto& [id, file] : open_) {
    handles.push_back(file->handle);
    auto saved = files[i++];
    saved.setId(id);
    saved.setClosed(file->closed);
    saved.setSetId(file->setId);
    saved.setWritable(file->writable);
    saved.setDirect(file->direct);
  }
  fs.succession().save(out, handles);
}

// ---- Taking over ----

Result<void> FuseEdge::reattach(schema::Handover::Edge::Reader in,
                                const std::vector<std::string>& arguments) {
  TRY(makeSession("takeover", arguments));
  TRY(attach("takeover", in.getFuseFd()));
  // libfuse must see INIT before any other request. The kernel rejects the second reply.
  std::string init = text(in.getInit());
  dispatch(init);
  return {};
}

OpenFile& FuseEdge::inheritFile(uint64_t id, const std::shared_ptr<Handle>& handle, int flags) {
  const auto file = std::make_shared<OpenFile>(
      Filesystem::Opened{.attr = lastKnownAttr(*handle), .handle = handle}, flags);
  handedOut(id, file);
  refills.filled(file->ino, {0, UINT64_MAX}, 0);  // the predecessor's reads are unknown
  noteOpen(*file, id, 0);
  lastOpenId_ = std::max(lastOpenId_, id);
  return *file;
}

OpenDir& FuseEdge::inheritDirectory(uint64_t id, InodeId ino, bool quiet) {
  OpenDir& dir = *(openDirs[id] = std::make_shared<OpenDir>());
  dir.ino = ino;
  dir.quiet = quiet;
  noteOpen(dir, id, 0);
  lastOpenId_ = std::max(lastOpenId_, id);
  return dir;
}

Result<void> FuseEdge::takeOver(schema::Handover::Reader in,
                                const std::vector<std::string>& arguments) {
  const auto edge = in.getEdge();
  const Handles handles = fs.succession().restore(in);
  for (size_t i = 0; auto saved : edge.getFiles()) {
    const int flags = (saved.getWritable() ? O_WRONLY : 0) | (saved.getDirect() ? O_DIRECT : 0);
    OpenFile& file = inheritFile(saved.getId(), handles.at(i++), flags);
    file.closed = saved.getClosed();
    file.setId = saved.getSetId();
  }
  for (auto saved : edge.getDirectories())
    inheritDirectory(saved.getId(), InodeId{saved.getIno()}, saved.getQuiet()).namesSnap =
        saved.getNamesSnap();
  for (auto lookup : edge.getLookups()) {
    known_[InodeId{lookup.getIno()}] = {lookup.getCount(), lookup.getGeneration(), lookup.getType(),
                                        lookup.getReplaced()};
    noteCached(InodeId{lookup.getIno()});
  }
  noteCached(top_);
  suspended_ = edge.getSuspendedNs() * 1ns;

  TRY(reattach(edge, arguments));
  for (auto wait : edge.getLockWaits()) {
    std::string request = text(wait);
    noteInherited(request);
    dispatch(request);
  }

  ReloadAnswer answer;
  const TimePoint pausedAt(edge.getPausedAtNs() * 1ns + suspendedTime(reactor.clock()));
  answer.pausedMs = static_cast<uint32_t>((reactor.now() - pausedAt) / 1ms);
  versionText().copy(answer.version, sizeof answer.version - 1);
  text(in.getFailure()).copy(answer.refusal, sizeof answer.refusal - 1);
  const fuse_ioctl_out result{};
  std::string payload(reinterpret_cast<const char*>(&result), sizeof result);
  payload.append(reinterpret_cast<const char*>(&answer), sizeof answer);
  (void)tell(edge.getRequest(), 0, payload);
  if (in.hasFailure())
    env.log.error("the mount was not reloaded", {{"reason", text(in.getFailure())}});
  else
    env.log.info("reloaded",
                 {{"version", std::string(versionText())}, {"pause_ms", answer.pausedMs}});
  return {};
}

}  // namespace cairn::client

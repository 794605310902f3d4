#include "tools/cairn/watch/watcher.h"

#include <fcntl.h>
#include <sys/file.h>

#include <filesystem>

#include "common/audit/block.h"
#include "common/base/owned_fd.h"
#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/audit.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/long_paths.h"
#include "tools/cairn/path_walk.h"
#include "tools/cairn/stop_signals.h"
#include "tools/cairn/watch/arrivals.h"
#include "tools/cairn/watch/closes.h"
#include "tools/cairn/watch/inotify.h"
#include "tools/cairn/watch/messages.h"
#include "tools/cairn/watch/receiver.h"
#include "tools/cairn/watch/trail_reader.h"
#include "tools/cairn/watch/translate.h"

namespace cairn::tools::watch {
namespace {

constexpr Duration kPollInterval = 50ms, kReconnectInterval = 250ms;
constexpr Duration kFirstBackoff = 250ms, kLongestBackoff = 1min;
constexpr Duration kSaveInterval = 1s, kIdleSaveInterval = 1min, kWarningInterval = 1min;
constexpr unsigned kStopPatienceSec = 10;
constexpr int kUsageExit = 2, kGapExit = 3;

void tell(std::string text) {
  printError(Error(Errc::kOk, std::move(text)));
}

// A change without a path is not a gap. Otherwise one deep tree would stop all watchers.
class PathlessChanges {
 public:
  void add(uint64_t record) {
    if (first_ == 0) first_ = record;
    last_ = record;
  }

  void warnIfDue() {
    if (std::chrono::steady_clock::now() >= dueAt_) warn();
  }

  void warn() {
    if (first_ == 0) return;
    tell("events may be missing: the audit trail lacks a path in " +
         audit::recordsText(std::exchange(first_, 0), last_) + "; see LIMITS in cairn-watch(7)");
    dueAt_ = std::chrono::steady_clock::now() + kWarningInterval;
  }

 private:
  uint64_t first_ = 0, last_ = 0;  // record numbers since the last warning
  std::chrono::steady_clock::time_point dueAt_;
};

// The receiver and the position file block the reactor, which has no other work.
class Watcher {
 public:
  Watcher(Reactor& reactor, MdsConnection& mds, const Options& options, Receiver receiver)
      : reactor_(reactor), mds_(mds), o_(options), receiver_(std::move(receiver)), trail_(mds) {}

  // Returns the reason for a gap, or the empty string after a signal.
  Task<Result<std::string>> run(const MountedPath& at) {
    if (o_.inotify) {
      auto opened = InotifyRelay::open(at.mount, resolvedLongPath(o_.directory));
      CO_TRY(opened);
      inotify_ = std::move(*opened);
    }
    CO_TRY(co_await begin(at.ino));
    if (!gap_.empty()) co_return gap_;
    catchStopSignals(kStopPatienceSec);
    tell("watching " + quotedName(o_.directory) + " after record " +
         std::to_string(position_.mark.number));
    auto followed = co_await follow();
    pathless_.warn();
    CO_TRY(save());
    CO_TRY(followed);
    co_return gap_;
  }

 private:
  Task<Result<void>> begin(InodeId directory) {
    auto newest = co_await trail_.newest();
    if (!newest &&
        (newest.error().code == Errc::kAccess || newest.error().code == Errc::kPermission ||
         newest.error().code == Errc::kReadOnly))
      newest.error().message +=
          "; to watch, give --key an admin key, or see KEYS in cairn-watch(7)";
    CO_TRY(newest);
    auto view = co_await fetchView(mds_);
    CO_TRY(view);
    auto path = co_await pathOfDirectory(mds_, directory);
    CO_TRY(path);
    position_ = {view->map.cluster.text(), *path, *newest, {}, {}};
    if (o_.position.empty()) co_return {};
    auto stored = loadPosition(o_.position);
    CO_TRY(stored);
    if (!*stored) co_return save();
    if ((*stored)->cluster != position_.cluster)
      gap_ = "the position belongs to another cluster, " + printable((*stored)->cluster);
    else if ((*stored)->directory != *path)
      gap_ = "the position belongs to another directory, " + quotedName((*stored)->directory + "/");
    position_ = std::move(**stored);
    co_return {};
  }

  Task<Result<void>> follow() {
    bool connected = true;
    for (uint64_t round = 0; gap_.empty() && !stopSignalled(); ++round) {
      auto atEnd = co_await collect(round);
      if (!atEnd && !atEnd.error().retryable()) co_return fail(atEnd.error());
      if (std::exchange(connected, atEnd.has_value()) != atEnd.has_value())
        tell(atEnd ? "the metadata server answers again" : "waiting: " + atEnd.error().message);
      auto delivery = inotify_ ? relay() : deliver();
      CO_TRY(co_await std::move(delivery));
      CO_TRY(saveIfDue());
      if (!atEnd || *atEnd) co_await pause(atEnd ? kPollInterval : kReconnectInterval);
    }
    co_return {};
  }

  // Returns true at the end of the trail. README.md explains the order of the steps.
  Task<Result<bool>> collect(uint64_t round) {
    CO_TRY(co_await findCloses(reactor_, mds_, position_.pending, round));
    auto page = co_await trail_.read(position_.mark);
    CO_TRY(page);
    for (const audit::Record& record : page->records) {
      translate(record, position_);
      if (lacksPath(record)) pathless_.add(record.number);
    }
    pathless_.warnIfDue();
    gap_ = page->gap;
    if (!gap_.empty()) co_return page->end;
    if (!page->end) CO_TRY(co_await trail_.findLostWriters(position_.mark, position_.pending));
    finishPending(position_);
    if (inotify_)  // it has no events for the files in a moved directory
      std::erase_if(position_.pending, [](const auto& entry) {
        return entry.second.state == PendingFile::State::kDirectory;
      });
    if (page->end) CO_TRY(co_await listArrivals(mds_, position_));
    co_return page->end;
  }

  Task<Result<void>> deliver() {
    Duration backoff = kFirstBackoff;
    while (!position_.undelivered.empty() && !stopSignalled()) {
      const Change& change = position_.undelivered.front();
      const std::string message = messageOf(change, o_);
      const auto taken = message.empty() ? Result<void>() : receiver_(change, message);
      if (taken) {
        position_.undelivered.pop_front();
        deliveredSinceSave_ |= !message.empty();
        backoff = kFirstBackoff;
      } else {
        if (!taken.error().retryable()) co_return taken;
        tell("cannot deliver '" + change.kind + "' of " + quotedName(o_.directory + change.path) +
             ": " + taken.error().message + "; next attempt in " + formatDuration(backoff));
        co_await pause(backoff);
        backoff = std::min(2 * backoff, kLongestBackoff);
      }
      CO_TRY(saveIfDue());
    }
    co_return {};
  }

  Task<Result<void>> relay() {
    while (!position_.undelivered.empty() && !stopSignalled()) {
      const auto relayed = inotify_->relay(position_.undelivered);
      if (!relayed && relayed.error().code != Errc::kBusyTryLater) co_return relayed;
      if (!relayed) co_await pause(kPollInterval);
      deliveredSinceSave_ = true;
      CO_TRY(saveIfDue());
    }
    co_return {};
  }

  Task<void> pause(Duration time) {
    for (; time > 0s && !stopSignalled(); time -= kPollInterval)
      co_await sleepFor(reactor_, kPollInterval);
  }

  Result<void> saveIfDue() {
    const Duration interval = deliveredSinceSave_ ? kSaveInterval : kIdleSaveInterval;
    return std::chrono::steady_clock::now() - savedAt_ < interval ? Result<void>() : save();
  }

  Result<void> save() {
    if (!o_.position.empty()) TRY(savePosition(o_.position, position_));
    savedAt_ = std::chrono::steady_clock::now();
    deliveredSinceSave_ = false;
    return {};
  }

  Reactor& reactor_;
  MdsConnection& mds_;
  const Options& o_;
  const Receiver receiver_;
  std::optional<InotifyRelay> inotify_;  // takes the place of the receiver
  TrailReader trail_;
  Position position_;
  PathlessChanges pathless_;
  std::string gap_;
  std::chrono::steady_clock::time_point savedAt_;
  bool deliveredSinceSave_ = false;
};

// The lock has a file of its own, because each save replaces the position file.
Result<void> lockPosition(const Options& o, std::optional<OwnedFd>& lock) {
  std::error_code ec;
  const std::string parent =
      resolvedLongPath(std::filesystem::absolute(o.position, ec).parent_path());
  if ((parent + "/").starts_with(resolvedLongPath(o.directory) + "/"))
    return fail(Errc::kInvalid, quotedName(o.position) +
                                    " is in the watched directory, so each save would be an event; "
                                    "give --position a file elsewhere");
  const std::string name = o.position + ".lock";
  lock.emplace(::open(name.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (lock->fd >= 0 && ::flock(lock->fd, LOCK_EX | LOCK_NB) == 0) return {};
  if (errno != EWOULDBLOCK) return fail(errnoError(errno, quotedName(name)));
  return fail(Errc::kBusy, "another watcher uses " + quotedName(o.position) +
                               "; give each watcher its own --position");
}

Task<Result<void>> watchUntilGap(Env& env, MdsConnection& mds, const Options& o, Receiver receiver,
                                 const MountedPath& at, std::string& gap) {
  std::optional<OwnedFd> lock;
  if (!o.position.empty()) CO_TRY(lockPosition(o, lock));
  Watcher watcher(env.reactor, mds, o, std::move(receiver));
  auto ended = co_await watcher.run(at);
  CO_TRY(ended);
  gap = *ended;
  co_return {};
}

}  // namespace

int run(Options o) {
  while (o.directory.size() > 1 && o.directory.ends_with('/')) o.directory.pop_back();
  const auto receiver = makeReceiver(o);
  if (!receiver) {
    printError(receiver.error());
    return kUsageExit;
  }
  const auto at = mountedPath(o.directory);
  if (!at) return exitCodeOf(fail(at.error()));
  if (!at->isDirectory || viewOf(at->ino) != 0) {
    tell(quotedName(o.directory) + ": only a directory outside of snapshots can be watched");
    return kUsageExit;
  }
  std::string gap;
  const int code = withAuditServer({.data = "", .cluster = clusterOf(*at), .key = o.key},
                                   [&](Env& env, MdsConnection& mds) {
                                     return watchUntilGap(env, mds, o, *receiver, *at, gap);
                                   });
  if (code != 0) return code;
  raiseStopSignal();
  tell("events are missing: " + gap + "; " +
       (o.position.empty() ? "" : "remove " + quotedName(o.position) + ", ") +
       "start the watcher again, and then scan " + quotedName(o.directory));
  return kGapExit;
}

}  // namespace cairn::tools::watch

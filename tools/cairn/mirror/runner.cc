#include "tools/cairn/mirror/commands.h"

#include <fcntl.h>

#include <iostream>

#include "common/base/text.h"
#include "common/config/config.h"
#include "common/metrics/http.h"
#include "common/metrics/metrics.h"
#include "tools/cairn/mirror/remote.h"
#include "tools/cairn/mirror/round.h"

namespace cairn::tools::mirror {

namespace {

// Runs the rounds for one target of a mirror, while it holds kRunnerLock.
class Runner {
 public:
  Runner(Env& env, UringReactor& reactor, const Arguments& args)
      : env_(env), reactor_(reactor), args_(args) {}

  Task<Result<void>> run(Site& site, Directory dir) {
    auto ledger = co_await openMirror(site, dir);
    CO_TRY(ledger);
    auto notes = co_await routeNotes(*ledger, name_);
    CO_TRY(notes);
    notes_.emplace(*notes);
    auto routes = co_await loadRoutes(*ledger);
    CO_TRY(routes);
    wasSet_ = routes->find(name_) != nullptr;
    TaskScope signals(reactor_);
    signals.spawn(watchSignals(signals));
    Result<void> done;
    do {  // a lost session takes the lock with it
      site.expired = false;
      done = co_await lockAndRun(*ledger);
    } while (site.expired && !args_.once && !replaced_ && !stop_.isSet());
    ended_.set();
    reactor_.closeSignals();
    co_await signals.join();
    co_return done;
  }

 private:
  static Error stopped() { return Error(Errc::kInterrupted, "a signal has stopped the round"); }

  static bool isLinkLoss(Errc code) { return code == Errc::kUnavailable || code == Errc::kTimeout; }

  Task<void> watchSignals(TaskScope& scope) {
    if (co_await reactor_.nextSignal() == 0) co_return;
    stop_.set();
    if (link_) link_->abort(stopped());
    scope.spawn(exitIfLate());
    if (co_await reactor_.nextSignal() != 0) std::_Exit(1);
  }

  // An orderly end needs the cluster, which may be down. A round may be killed at any point.
  Task<void> exitIfLate() {
    if (co_await ended_.waitFor(5s)) co_return;
    printError(Error(Errc::kTimeout,
                     "stopping without an answer from the clusters; the next runner continues"));
    std::_Exit(1);
  }

  Task<Result<void>> lockAndRun(Ledger& ledger) {
    client::Filesystem& fs = ledger.site.fs;
    auto file = co_await fs.open(notes_->file(), O_RDONLY, false, client::ownCaller());
    CO_TRY(file);
    auto done = co_await fs.lock(file->handle, kRunnerLock, nullptr);
    if (done && args_.once)
      done = co_await catchUp(ledger, 0s);
    else if (done)
      done = co_await repeat(ledger);
    else if (failedWith(done, Errc::kWouldBlock))
      done =
          fail(Errc::kBusy, quotedName(ledger.dir.path) + " has a runner already for the target " +
                                quotedName(name_) + "; stop the other `cairn mirror run` first");
    co_await fs.release(file->handle);
    co_return done;
  }

  Task<Result<void>> repeat(Ledger& ledger) {
    constexpr Duration kFirstRetry = 5s, kPathCheckInterval = 5s;
    Duration retry = kFirstRetry;
    TimePoint due, pathCheckDue;
    std::optional<Settings> used;
    while (!stop_.isSet() && !ledger.site.expired) {
      auto routes = co_await loadRoutes(ledger);
      CO_TRY(routes);
      if (routes->role == Role::kNone) break;
      const Route* route = routes->find(name_);
      if (std::exchange(wasSet_, route != nullptr) && !route) break;  // the target was removed
      const bool sends = routes->sendsTo(name_);
      if (args_.metrics) publishLag(ledger, *routes);
      if (!sends) {
        if (std::exchange(due, TimePoint::max()) != TimePoint::max())
          std::cout << "waiting until the directory is a source and has a target"
                    << (args_.name ? " with the name " + name_ : "") << std::endl;
        used.reset();
        if (reactor_.now() >= pathCheckDue) {
          pathCheckDue = reactor_.now() + kPathCheckInterval;
          if (auto same = co_await checkPath(ledger.dir); replaced_) co_return same;
        }
      } else if (reactor_.now() >= due || used != route->settings) {
        used = route->settings;
        const Duration every = used->inRange() ? used->every : Settings().every;
        due = reactor_.now() + every;
        if (auto done = co_await catchUp(ledger, every / 2)) {
          due -= attempt_.sharedAge.value_or(0s);  // sharing must not add to the lag
          retry = kFirstRetry;
        } else if (replaced_) {
          co_return done;
        } else {
          printError(done.error());
          // Resets the delay. Otherwise even a link that drops once a day would keep doubling it.
          if (attempt_.sentBytes != 0 && isLinkLoss(done.error().code)) retry = kFirstRetry;
          retry = std::min(retry, every);
          due = reactor_.now() + std::exchange(retry, 2 * retry);
        }
      }
      co_await stop_.waitFor(std::clamp<Duration>(due - reactor_.now(), 0s, 1s));
    }
    co_return {};
  }

  // The lag is computed at each scrape, so that it also grows while a round hangs.
  void publishLag(Ledger& ledger, const Routes& routes) {
    if (!routes.sendsTo(name_)) {
      env_.metrics.removeGauge("mirror_lag_seconds");
      env_.metrics.removeGauge("mirror_interval_seconds");
      return;
    }
    const Route* route = routes.find(name_);
    const WallNs syncedNs = route->progress.syncedNs;
    const Duration lag(std::max<WallNs>(0, ledger.site.fs.mdsTimeNs() - syncedNs));
    const TimePoint synced = syncedNs == 0 ? started_ : reactor_.now() - lag;
    std::string labels = metricLabel("dir", ledger.dir.path);
    if (name_ != kDefaultTarget) labels += "," + metricLabel("target", name_);
    using Seconds = std::chrono::duration<double>;
    env_.metrics.gauge(
        "mirror_lag_seconds", "Time since the start of the last successful round",
        [&reactor = reactor_, synced] { return Seconds(reactor.now() - synced).count(); }, labels);
    env_.metrics.gauge(
        "mirror_interval_seconds", "Interval between rounds",
        [every = routes.intervalOf(*route)] { return Seconds(every).count(); }, labels);
  }

  // A resumed round sends an old snapshot. So it goes on failing after a large or unreadable
  // file has been removed from the source.
  [[nodiscard]] Error withWayOut(const Error& error, const Directory& dir) const {
    if (attempt_.unfinished.empty() || error.code == Errc::kInterrupted) return error;
    // Another side may need the snapshot.
    const std::string command =
        targets_ > 1 || inChain_
            ? "target: cairn snapshot receive --abort " + quotedName(args_.path)
            : "source: cairn snapshot rm " + quotedName(dir.path) + " " +
                  quotedName(attempt_.unfinished);
    return Error(error.code, (error.message.empty() ? error.text() : error.message) +
                                 ". The next round resumes the same snapshot. To start anew with "
                                 "the present files, run on the " +
                                 command);
  }

  // After a success, the target has all changes that were older than `slack` at the call.
  Task<Result<void>> catchUp(Ledger& ledger, Duration slack) {
    CO_TRY(co_await round(ledger, true));
    if (attempt_.resumed) CO_TRY(co_await round(ledger, true));
    // A faster target always has a newer snapshot to share, so the number of tries is limited.
    for (size_t shared = 1; attempt_.sharedAge && *attempt_.sharedAge >= slack; ++shared)
      CO_TRY(co_await round(ledger, shared < targets_));
    co_return {};
  }

  Task<Result<void>> round(Ledger& ledger, bool mayShare) {
    attempt_ = {};
    CO_TRY(co_await checkSender(ledger));
    auto done = co_await checkPath(ledger.dir);
    if (done) done = co_await checkNoWaiter(ledger);
    bool noted = false;
    // After the lock, the note could bring back the progress that `mirror set` has just cleared.
    const auto send = [&](Ledger& held) -> Task<Result<void>> {
      auto sent = co_await connectAndSend(mayShare, held);
      noted = !sent && co_await note(sent.error());
      co_return sent;
    };
    if (done) done = co_await Ledger::hold(ledger.site, ledger.dir, send, 0s, notes_->ownByte());
    if (!done && !noted) co_await note(done.error());
    co_return done;
  }

  // Returns false if the error is not stored. The caller prints it in any case.
  Task<bool> note(Error error) {
    if (stop_.isSet()) co_return false;
    co_return co_await noteFailure(*notes_, std::move(error));
  }

  // A path that cannot be resolved does not set `replaced_`: its mount or cluster may come back.
  Task<Result<void>> checkPath(Directory dir) {
    auto ino = co_await resolveDirectory(env_, dir.path);
    CO_TRY(ino);
    if (*ino == dir.ino) co_return {};
    replaced_ = true;
    co_return fail(Errc::kStale, quotedName(dir.path) +
                                     " now names another directory; check it with `cairn mirror "
                                     "status`, and start the runner again");
  }

  static Task<Result<void>> checkNoWaiter(Ledger& ledger) {
    auto waits = co_await isLocked(ledger, kWaiterLock);
    CO_TRY(waits);
    if (!*waits) co_return {};
    co_return fail(
        Errc::kBusy,
        quotedName(ledger.dir.path) +
            ": another command is using it, or waits to change its role; wait for its end");
  }

  Task<Result<Routes>> checkSender(Ledger& ledger) {
    auto routes = co_await loadRoutes(ledger);
    if (!routes || routes->role == Role::kSource || routes->sendsTo(name_)) co_return routes;
    const std::string dir = quotedName(ledger.dir.path);
    if (routes->stored.relaysTo(name_))
      co_return fail(Errc::kInvalid,
                     dir + " was demoted; it passes snapshots on after a round from its source");
    co_return fail(Errc::kInvalid, dir +
                                       " is not the source of its mirror; run the mirror on the "
                                       "other side, or see: cairn mirror promote" +
                                       (routes->stored.relayed.empty()
                                            ? ""
                                            : ". To pass snapshots on, give the target's --name"));
  }

  // A client of the source must not be able to aim the runner's logins and keys at another place.
  [[nodiscard]] Result<void> checkSettings(const Settings& stored) const {
    if (stored.host != args_.host || stored.path != args_.path)
      return fail(Errc::kAccess, "the mirror's target is " + quotedName(stored.target()) +
                                     ", but this runner was started for " +
                                     quotedName(Settings{args_.host, args_.path}.target()) +
                                     "; give the right one to both `cairn mirror set` and `cairn "
                                     "mirror run`, with the same --name if it has one");
    if (stored.inRange()) return {};
    return fail(Errc::kInvalid,
                "a stored setting is out of range; give all of them again with: cairn mirror set");
  }

  Task<Result<void>> connectAndSend(bool mayShare, Ledger& ledger) {
    auto routes = co_await checkSender(ledger);  // only the lock keeps a demotion out
    CO_TRY(routes);
    auto member = co_await load<Membership>(ledger);
    CO_TRY(member);
    targets_ = routes->all.size();
    inChain_ = !routes->stored.relayed.empty();
    const Route* route = routes->find(name_);
    if (!route) co_return noSuchRoute(ledger.dir, name_);
    const Settings& settings = route->settings;
    CO_TRY(checkSettings(settings));
    if (!routes->receives()) CO_TRY(co_await checkOutsideTargets(ledger.site, ledger.dir));
    if (stop_.isSet()) co_return fail(stopped());
    auto remote = Remote::start(args_, settings.timeout);
    CO_TRY(remote);
    link_.emplace(reactor_, remote->in, remote->out, settings.timeout);
    auto sent = co_await sendRound(ledger, *link_, member->id, *route, mayShare, attempt_);
    const Errc fault = link_->fault() ? link_->fault()->code : Errc::kOk;
    co_await link_->close();
    link_.reset();
    const std::string said =
        printable(co_await remote->finish(reactor_, fault == Errc::kTimeout ? 0s : 10s));
    if (sent) co_return co_await announce(*sent);
    if (!isLinkLoss(fault)) co_return fail(withWayOut(sent.error(), ledger.dir));
    co_return fail(fault, quotedName(settings.target()) + ": " + sent.error().message +
                              (said.empty() ? "" : " (" + said + ")"));
  }

  Task<Result<void>> announce(std::string sent) {
    auto progress = co_await load<Progress>(*notes_);
    CO_TRY(progress);
    if (std::exchange(kept_, progress->kept) != progress->kept && !kept_.empty())
      std::cerr << "cairn: the target's snapshot " << quotedName(kept_)
                << " keeps its state from before a rollback\n";
    if (!sent.empty())
      std::cout << (attempt_.resumed ? "sent the rest of " : "sent ") << printable(sent) << " ("
                << formatBytes(progress->bytes) << ")" << std::endl;
    else if (args_.once)
      std::cout << "no changes since " << printable(progress->snapshot) << std::endl;
    co_return {};
  }

  Env& env_;
  UringReactor& reactor_;
  const Arguments& args_;
  const std::string name_ = args_.name.value_or(kDefaultTarget);
  std::optional<Ledger> notes_;  // of the route
  size_t targets_ = 0;           // of the mirror, in the latest round
  bool inChain_ = false;         // the directory is a relay, or was one before its promotion
  bool wasSet_ = false;          // the route has existed
  Event stop_{reactor_}, ended_{reactor_};
  const TimePoint started_ = reactor_.now();
  std::optional<Link> link_;  // during a round
  Attempt attempt_;           // of the latest round
  std::string kept_;          // the last Progress::kept that was announced
  bool replaced_ = false;     // true once the path has named another directory
};

}  // namespace

Task<Result<void>> runMirror(Env& env, UringReactor& reactor, const Arguments& args) {
  Runner runner(env, reactor, args);
  std::optional<MetricsServer> server;
  if (args.metrics) CO_TRY(server.emplace(env, *args.metrics).start());
  auto done = co_await withDirectory(env, args.dir, std::bind_front(&Runner::run, &runner));
  if (server) co_await server->close();
  co_return done;
}

}  // namespace cairn::tools::mirror

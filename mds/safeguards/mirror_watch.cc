#include "mds/safeguards/mirror_watch.h"

#include <algorithm>
#include <charconv>

#include "common/base/text.h"
#include "common/mirror/ledger_names.h"

namespace cairn::mds {
namespace {

constexpr size_t kLedgersPerLook = 256, kMirrorsWithOwnAlert = 10;
constexpr size_t kMirrorTextBytes = 300;  // of a path, and of an error
constexpr Duration kMirrorRetriesFor = 1min, kMirrorResumesWithin = 10min;

// Returns default values if the note does not exist.
template <class Record>
Result<Record> mirrorNote(StateMachine& state, InodeId ledger) {
  const auto bytes = state.getxattr(ledger, xattrOfNote(Record::kNote));
  if (!bytes && bytes.error().code == Errc::kNoAttribute) return Record();
  TRY(bytes);
  return mirror::decode<Record>(*bytes);
}

std::string lagProblem(bool source, Duration every, std::optional<Duration> lag) {
  if (!lag && source) return "";  // the first copy may take days
  if (lag && *lag < mirror::lagLimit(every)) return "";
  const std::string limit = formatDuration(mirror::lagLimit(every));
  if (source)
    return "is over " + limit +
           " behind; check the link, --bwlimit and --every: cairn mirror status";
  return "has received no round " + (lag ? "for over " + limit : "yet") +
         "; check its source, or end the mirror: cairn mirror rm";
}

}  // namespace

std::string MirrorWatch::Watched::subject() const {
  return "inode." + std::to_string(dir.value) + (target.empty() ? "" : "." + target);
}

void MirrorWatch::look() {
  std::vector<Dentry> page;
  if (const auto ledgers = state_.lookup(kRootInode, kLedgers))
    page = state_.readdir(ledgers->ino, cookie_, kLedgersPerLook).value_or(page);
  for (const Dentry& ledger : page) examine(ledger);
  cookie_ = page.size() < kLedgersPerLook ? 0 : page.back().cookie;
  if (cookie_ == 0) {
    const auto gone = [this](const auto& entry) { return entry.second.pass != pass_; };
    std::erase_if(troubled_, gone);
    std::erase_if(observed_, gone);
    ++pass_;
  }
  findPaths();
}

void MirrorWatch::examine(const Dentry& ledger) {
  InodeId dir;
  std::from_chars(ledger.name.data(), ledger.name.data() + ledger.name.size(), dir.value);
  const std::string prefix = ledgerName(dir) + kRouteInfix;
  const Watched watched{dir,
                        ledger.name.starts_with(prefix) ? ledger.name.substr(prefix.size()) : ""};
  if (ledger.name != ledgerName(dir) && !mirror::isValidTargetName(watched.target)) return;
  // A ledger outlives its directory.
  const auto inode = state_.inode(dir);
  if (!inode || !inode->isDirectory() || inode->nlink == 0) return;
  std::string problem =
      problemOf(watched, ledger.ino)
          .value_or("has records that this server cannot read; see: cairn mirror status");
  if (problem.empty()) return;
  if (!watched.target.empty()) problem = "to the target " + watched.target + " " + problem;
  troubled_[watched].problem = std::move(problem);
  troubled_[watched].pass = pass_;
}

Result<MirrorWatch::Duty> MirrorWatch::dutyOf(const Watched& watched) {
  using mirror::Role;
  auto ledger = state_.lookup(kRootInode, kLedgers);
  if (ledger) ledger = state_.lookup(ledger->ino, ledgerName(watched.dir));
  if (!ledger) return Duty();
  const auto member = mirrorNote<mirror::Membership>(state_, ledger->ino);
  TRY(member);
  if (member->role != Role::kSource && watched.target.empty()) return Duty{member->role};
  if (member->role != Role::kSource && member->role != Role::kTarget) return Duty();
  const auto settings = mirrorNote<mirror::Settings>(state_, ledger->ino);
  TRY(settings);
  if (member->role == Role::kTarget) {
    if (!settings->relaysTo(watched.target)) return Duty();
    const auto received = mirrorNote<mirror::Progress>(state_, ledger->ino);
    TRY(received);
    return Duty{Role::kSource, *received};
  }
  const bool expected = watched.target.empty()
                            ? !settings->path.empty() || settings->names.empty()
                            : std::ranges::count(settings->names, watched.target) != 0;
  return Duty{expected ? Role::kSource : Role::kNone};
}

Result<std::string> MirrorWatch::problemOf(const Watched& watched, InodeId ledger) {
  const auto duty = dutyOf(watched);
  TRY(duty);
  if (duty->role == mirror::Role::kNone) return "";
  const auto progress = mirrorNote<mirror::Progress>(state_, ledger);
  TRY(progress);
  const bool source = duty->role == mirror::Role::kSource;
  const auto [entry, isNew] = observed_.try_emplace(watched);
  Observed& seen = entry->second;
  // A target gets its ledger only at the end of the first copy, but its directory at the start.
  if (const auto made = state_.inode(source ? ledger : watched.dir); made && isNew)
    seen.beganNs = source && pass_ != 0 ? env_.reactor.wallNow() : made->btimeNs;
  observe(seen, *progress);
  Duration every = progress->every;
  std::string wayOut = "end the mirror: cairn mirror rm";
  if (source) {
    const auto settings = mirrorNote<mirror::Settings>(state_, ledger);
    TRY(settings);
    if (settings->path.empty())
      return "has no target; name one with `cairn mirror set`, or end the mirror: cairn mirror rm";
    every = settings->every;
    if (!watched.target.empty() || !settings->names.empty())
      wayOut = "remove the target: cairn mirror rm --name " +
               (watched.target.empty() ? mirror::kDefaultTarget : watched.target);
  }
  every = std::clamp<Duration>(every, 1s, 365 * 24h);
  if (duty->received) every = mirror::chainInterval(every, *duty->received);
  const Duration slack = std::min<Duration>(every, 1h);
  const TimePoint now = env_.reactor.now();
  std::optional<Duration> lag;
  if (progress->syncedNs > 0) lag = Duration(env_.reactor.wallNow() - progress->syncedNs);
  // A silent source has its own alert.
  if (duty->received && mirror::isPassedOn(*progress, *duty->received)) lag = 0s;

  std::string problem = lagProblem(source, every, seen.baseFoundAt ? now - *seen.baseFoundAt : lag);
  if (problem.empty() || !lag) seen.firstCopy.reset();
  // The next rounds carry all changes that were made during the first copy.
  const auto& first = seen.firstCopy;
  if (first && now - first->endedAt < first->took) problem.clear();
  // A job that calls `cairn mirror run --once` has no runner between its rounds.
  const bool stopped = source && !hasRunner(ledger);
  if (stopped && (!lag || (first ? now - first->endedAt : *lag) >= every + slack))
    problem = "has no runner; start `cairn mirror run`, or " + wayOut;
  // An error stays in the record during the whole next round, even if that round works.
  if (seen.firstFailure &&
      (stopped || !problem.empty() || seen.lastFailure - *seen.firstFailure >= kMirrorRetriesFor))
    problem = "failed in its last round: " + progress->error.substr(0, kMirrorTextBytes) +
              "; see: cairn mirror status";

  seen.undecided = !problem.empty() || seen.firstFailure || seen.baseFoundAt == startedAt_;
  if (problem.empty() || now - startedAt_ >= kMirrorResumesWithin + slack) return problem;
  // The cluster may have been off. After a takeover, the runner must also reclaim its lock.
  const auto file = state_.inode(ledger);
  TRY(file);
  return std::max(file->btimeNs, progress->syncedNs) < startedNs_ ? "" : problem;
}

void MirrorWatch::observe(Observed& seen, const mirror::Progress& progress) const {
  const TimePoint now = env_.reactor.now();
  const WallNs nowNs = env_.reactor.wallNow();
  if (seen.syncedNs > 0 && progress.syncedNs == 0) seen.beganNs = nowNs;  // a new role or address
  // The first pass cannot tell a new mirror from an old one. A shared or relayed snapshot can be
  // much older than its round.
  if (pass_ != 0 && seen.syncedNs == 0 && progress.syncedNs > 0)
    seen.firstCopy = {now, Duration(nowNs - std::max(progress.syncedNs, seen.beganNs))};
  if (progress.syncedNs > 0 || progress.snapshot.empty())
    seen.baseFoundAt.reset();
  else if (!seen.baseFoundAt)
    seen.baseFoundAt = pass_ == 0 ? startedAt_ : now;  // startedAt_: under the previous leader
  if (progress.error.empty() || progress.syncedNs != seen.syncedNs) seen.firstFailure.reset();
  if (!progress.error.empty() && !seen.firstFailure) seen.firstFailure = now;
  if (progress.errorNs != seen.errorNs) seen.lastFailure = now;
  seen.syncedNs = progress.syncedNs;
  seen.errorNs = progress.errorNs;
  seen.pass = pass_;
}

// A runner holds a flock on the ledger.
bool MirrorWatch::hasRunner(InodeId ledger) const {
  return locks_.test({ledger, {SessionId{}, LockSpace::kFlock}, {.type = LockType::kWrite}})
      .has_value();
}

// In a huge directory the search takes several calls. Until it ends, the path contains "#INODE".
void MirrorWatch::findPaths() {
  std::vector<InodeId> named;
  bool due = env_.reactor.now() >= pathsDue_;
  for (const auto& [watched, troubled] : troubled_) {
    if (named.size() == kMirrorsWithOwnAlert) break;
    named.push_back(watched.dir);
    due |= troubled.path.empty();
  }
  if (!due) return;
  pathsDue_ = env_.reactor.now() + 10s;
  for (auto next = troubled_.begin(); const std::string& path : paths_.of(state_, named))
    (next++)->second.path = path.substr(0, kMirrorTextBytes);
}

void MirrorWatch::judge(Health& out) const {
  for (size_t count = 0; const auto& [watched, seen] : observed_) {
    if (!seen.undecided) continue;
    out.undecided.emplace_back("mirror", watched.subject());
    if (count++ == kMirrorsWithOwnAlert) out.undecided.emplace_back("mirror", "");
  }
  for (size_t count = 0; const auto& [watched, troubled] : troubled_) {
    if (++count > kMirrorsWithOwnAlert) {
      out.alerts.push_back({"mirror", "",
                            "in all, " + std::to_string(troubled_.size()) +
                                " mirrors have a problem; check each with: cairn mirror status"});
      break;
    }
    const std::string text = "the mirror of " + quotedName(troubled.path) + " " + troubled.problem;
    out.alerts.push_back({"mirror", watched.subject(), closestUtf8(printable(text))});
  }
}

}  // namespace cairn::mds

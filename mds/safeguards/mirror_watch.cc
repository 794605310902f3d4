#include "mds/safeguards/mirror_watch.h"

#include <algorithm>
#include <charconv>

#include "common/base/text.h"
#include "common/mirror/ledger_names.h"
#include "common/mirror/records.h"

namespace cairn::mds {
namespace {

constexpr size_t kLedgersPerLook = 256, kMirrorsWithOwnAlert = 10;
constexpr size_t kMirrorTextBytes = 300;  // of a path, and of an error

// Returns default values if the note does not exist.
template <class Record>
Result<Record> mirrorNote(StateMachine& state, InodeId ledger) {
  const auto bytes = state.getxattr(ledger, xattrOfNote(Record::kNote));
  if (!bytes && bytes.error().code == Errc::kNoAttribute) return Record();
  TRY(bytes);
  return mirror::decode<Record>(*bytes);
}

std::string mirrorSubject(InodeId dir) {
  return "inode." + std::to_string(dir.value);
}

std::string sourceProblem(Duration every, std::optional<Duration> lag, bool running) {
  // A job that calls `cairn mirror run --once` has no runner between its rounds.
  if (!running && (!lag || *lag >= every + std::min<Duration>(every, 1h)))
    return "has no runner; start `cairn mirror run`, or end the mirror: cairn mirror rm";
  // The first copy may take days.
  if (!lag || *lag < mirror::lagLimit(every)) return "";
  return "is over " + formatDuration(mirror::lagLimit(every)) +
         " behind; check the link, --bwlimit and --every: cairn mirror status";
}

std::string targetProblem(Duration every, std::optional<Duration> lag) {
  if (lag && *lag < mirror::lagLimit(every)) return "";
  return "has received no round " +
         (lag ? "for over " + formatDuration(mirror::lagLimit(every)) : "yet") +
         "; check its source, or end the mirror: cairn mirror rm";
}

}  // namespace

void MirrorWatch::look() {
  std::vector<Dentry> page;
  if (const auto ledgers = state_.lookup(kRootInode, kLedgers))
    page = state_.readdir(ledgers->ino, cookie_, kLedgersPerLook).value_or(page);
  for (const Dentry& ledger : page) examine(ledger);
  cookie_ = page.size() < kLedgersPerLook ? 0 : page.back().cookie;
  if (cookie_ == 0) {
    std::erase_if(troubled_, [this](const auto& entry) { return entry.second.pass != pass_; });
    ++pass_;
  }
  findPaths();
}

void MirrorWatch::examine(const Dentry& ledger) {
  InodeId dir;
  std::from_chars(ledger.name.data(), ledger.name.data() + ledger.name.size(), dir.value);
  if (ledger.name != ledgerName(dir)) return;
  std::string problem =
      problemOf(ledger.ino)
          .value_or("has records that this server cannot read; see: cairn mirror status");
  if (problem.empty()) return;
  // A ledger outlives its directory.
  const auto inode = state_.inode(dir);
  if (!inode || !inode->isDirectory() || inode->nlink == 0) return;
  troubled_[dir].problem = std::move(problem);
  troubled_[dir].pass = pass_;
}

Result<std::string> MirrorWatch::problemOf(InodeId ledger) {
  const auto member = mirrorNote<mirror::Membership>(state_, ledger);
  TRY(member);
  if (member->role == mirror::Role::kNone) return "";
  const auto progress = mirrorNote<mirror::Progress>(state_, ledger);
  TRY(progress);
  if (!progress->error.empty())
    return "failed in its last round: " + progress->error.substr(0, kMirrorTextBytes) +
           "; see: cairn mirror status";
  std::optional<Duration> lag;
  if (progress->syncedNs > 0) lag = Duration(env_.reactor.wallNow() - progress->syncedNs);
  const auto bounded = [](Duration every) { return std::clamp<Duration>(every, 1s, 365 * 24h); };
  if (member->role != mirror::Role::kSource) return targetProblem(bounded(progress->every), lag);
  const auto settings = mirrorNote<mirror::Settings>(state_, ledger);
  TRY(settings);
  if (settings->path.empty())
    return "has no target; name one with `cairn mirror set`, or end the mirror: cairn mirror rm";
  return sourceProblem(bounded(settings->every), lag, mayHaveRunner(ledger));
}

// A runner holds a flock on the ledger. A new leader learns of it when the runner reclaims it.
bool MirrorWatch::mayHaveRunner(InodeId ledger) const {
  constexpr Duration kReclaimsWithin = 20s;  // less than the history keeps an inherited alert
  if (sessions_.unreclaimed() != 0 && env_.reactor.now() - startedAt_ < kReclaimsWithin)
    return true;
  return locks_.test({ledger, {SessionId{}, LockSpace::kFlock}, {.type = LockType::kWrite}})
      .has_value();
}

// In a huge directory the search takes several calls. Until it ends, the path contains "#INODE".
void MirrorWatch::findPaths() {
  std::vector<InodeId> named;
  bool due = env_.reactor.now() >= pathsDue_;
  for (const auto& [dir, troubled] : troubled_) {
    if (named.size() == kMirrorsWithOwnAlert) break;
    named.push_back(dir);
    due |= troubled.path.empty();
  }
  if (!due) return;
  pathsDue_ = env_.reactor.now() + 10s;
  for (size_t i = 0; const std::string& path : paths_.of(state_, named))
    troubled_.at(named[i++]).path = path.substr(0, kMirrorTextBytes);
}

void MirrorWatch::judge(Health& out) const {
  for (size_t count = 0; const auto& [dir, troubled] : troubled_) {
    if (++count > kMirrorsWithOwnAlert) {
      out.alerts.push_back({"mirror", "",
                            "in all, " + std::to_string(troubled_.size()) +
                                " mirrors have a problem; check each with: cairn mirror status"});
      break;
    }
    const std::string text = "the mirror of " + quotedName(troubled.path) + " " + troubled.problem;
    out.alerts.push_back({"mirror", mirrorSubject(dir), closestUtf8(printable(text))});
  }
}

}  // namespace cairn::mds

#include "mds/expiry/service.h"

#include <algorithm>

#include "common/base/text.h"
#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "mds/state/path_finder.h"

namespace cairn::mds {
namespace {
// As Walk::nextStep: the directory has no rule that removes files.
constexpr TimePoint kNoFurtherStep = TimePoint::max();
}  // namespace

ExpiryService::ExpiryService(Env& env, StateMachine& state, Proposer& proposer, Remove remove)
    : env_(env),
      state_(state),
      proposer_(proposer),
      remove_(std::move(remove)),
      removed_(env.metrics.counter("mds_expired_files", "Names that expiry rules have removed")) {}

// The rules take turns, one page each, so that a large tree does not hold up a small one.
Task<void> ExpiryService::run(Event& stopped, std::function<bool()> paused) {
  constexpr Duration kIdle = 500ms, kAfterFailure = 1min, kShortestRest = 1ms;
  // An unreadable rule gets a walk too. Its steps fail, and problem() names its directory.
  if (auto dirs = state_.expiry().directories())
    for (InodeId dir : *dirs) changed(dir);
  else
    env_.log.error("cannot read the expiry rules", {{"reason", dirs.error().text()}});
  for (WallNs lastNs = env_.reactor.wallNow(); !stopped.isSet();) {
    // Files get false ages while the clock is behind, so even a short jump must reach the rules.
    const WallNs now = env_.reactor.wallNow();
    if (now < std::exchange(lastNs, now))
      for (const auto& [dir, walk] : walks_) changed(dir);
    for (InodeId dir : std::exchange(changed_, {})) {
      Walk& walk = walks_[dir];
      walk.nextPass = walk.nextStep = env_.reactor.now();
    }
    std::erase_if(walks_, [](const auto& w) { return w.second.nextStep == kNoFurtherStep; });
    bool worked = false;
    for (auto& [dir, walk] : walks_) {
      if (env_.reactor.now() < walk.nextStep || paused()) continue;
      worked = true;
      const auto done = co_await step(dir, walk);
      if (stopped.isSet()) co_return;
      if (!done) {
        walk.problem = "the expiry of files in " +
                       quotedName(PathFinder(state_).of(dir).value_or("?")) +
                       " has met an error, and goes on after a minute: " + done.error().text();
        env_.log.warning("cannot remove expired files",
                         {{"inode", dir.value}, {"reason", done.error().text()}});
        walk.nextStep = env_.reactor.now() + kAfterFailure;
      }
      if (rest_ >= kShortestRest && co_await stopped.waitFor(std::exchange(rest_, {}))) co_return;
    }
    if (!worked) (void)co_await stopped.waitFor(kIdle);
  }
}

Task<Result<void>> ExpiryService::step(InodeId dir, Walk& walk) {
  walk.problem.clear();
  const auto found = state_.expiry().own(dir);
  if (!found && found.error().code == Errc::kCorrupt)
    co_return fail(Errc::kCorrupt,
                   found.error().message + "; remove the rule: cairn expire unset DIR");
  CO_TRY(found);
  const ExpiryRule rule = found->value_or(ExpiryRule());
  if (rule.afterSec == 0) {
    walk.nextStep = kNoFurtherStep;
    co_return {};
  }
  CO_TRY(co_await tick(rule));
  if (walk.ahead.empty() && env_.reactor.now() >= walk.nextPass) {
    const auto terms = state_.expiry().termsIn(dir);
    CO_TRY(terms);
    walk.ahead.push_back({dir, *terms});
    walk.inUse = 0;
    walk.nextPass = env_.reactor.now() + std::clamp<Duration>(rule.after() / 30, 1s, 24h);
  }
  if (!walk.ahead.empty()) {
    const ExpiryPlace place = walk.ahead.back();
    walk.ahead.pop_back();
    CO_TRY(co_await visit(place, walk));
    if (!walk.ahead.empty()) co_return {};
    walk.passedNs = env_.reactor.wallNow();
    walk.inUseAtLastPass = walk.inUse;
  }
  walk.nextStep = std::min<TimePoint>(walk.nextPass, env_.reactor.now() + 1min);
  co_return {};
}

Task<Result<void>> ExpiryService::tick(const ExpiryRule& rule) {
  const WallNs now = env_.reactor.wallNow();
  const Duration gap(now - rule.tickNs);
  if (!rule.trusts(now))
    env_.log.warning("the clock has jumped, or the MDS was down: ages for expiry begin again",
                     {{"inode", rule.dir.value}, {"seconds", gap / 1s}});
  else if (gap < ExpiryRule::kTickEvery)
    co_return {};
  Draft draft;
  draft.mutation().initExpiryTick().setDir(rule.dir.value);
  CO_TRY(co_await proposer_.propose(std::move(draft)));
  co_return {};
}

// The terms of a place come from the page above it. A move or a new rule may have outdated them, so
// this function updates them before it returns names to remove.
Result<DuePage> ExpiryService::readPage(ExpiryPlace& place) {
  // The state machine reads all ancestors for each removal, and applies a page's removals without a
  // pause. So a page has 256 removals at a depth of 16, and one at a depth of 4,096 or more.
  constexpr uint32_t kAncestorsAtOnce = 4096;
  const auto list = [&] {
    return listDue(state_, state_.expiry(), place, env_.reactor.wallNow(),
                   kAncestorsAtOnce / std::clamp(place.terms.ancestors, 1u, kAncestorsAtOnce));
  };
  auto page = list();
  if (!page || page->due.empty()) return page;
  const auto terms = state_.expiry().termsIn(place.dir);
  TRY(terms);
  if (std::exchange(place.terms, *terms) == *terms) return page;
  return list();
}

// Listing gets a tenth of the server's time, and removing half of it.
Task<Result<void>> ExpiryService::visit(ExpiryPlace place, Walk& walk) {
  constexpr Duration kLongestRest = 250ms;
  const TimePoint start = env_.reactor.now();
  const auto page = readPage(place);
  CO_TRY(page);
  const TimePoint listed = env_.reactor.now();
  if (page->next != 0) walk.ahead.push_back({place.dir, place.terms, page->next});
  for (const auto& below : page->subdirectories) walk.ahead.push_back(below.place);

  // Concurrent removals share their recalls and the flushes of the log.
  std::vector<Task<Result<bool>>> removals;
  for (const DueName& due : page->due) removals.push_back(remove_(due));
  const auto outcomes = co_await whenAll(env_.reactor, std::move(removals));
  rest_ += std::min(9 * (listed - start) + (env_.reactor.now() - listed), kLongestRest);
  Result<void> done;
  for (size_t i = 0; i < outcomes.size(); ++i) {
    if (!outcomes[i]) {
      done = fail(outcomes[i].error());
    } else if (*outcomes[i]) {
      ++removed_;
      ++walk.removed;
      walk.removedBytes += page->due[i].inode.size;
    } else {
      ++walk.inUse;
    }
  }
  co_return done;
}

std::string ExpiryService::problem() const {
  for (const auto& [dir, walk] : walks_)
    if (!walk.problem.empty()) return walk.problem;
  return {};
}

Result<OutMessage> ExpiryService::list(InodeId after) {
  constexpr size_t kRulesAtOnce = 64;
  auto rules = state_.expiry().list(after, kRulesAtOnce);
  TRY(rules);
  PathFinder paths(state_);
  OutMessage out;
  auto rows = out.body<schema::MdsReply>().initExpiryRules(static_cast<uint32_t>(rules->size()));
  for (uint32_t i = 0; i < rows.size(); ++i) {
    const ExpiryRule& rule = (*rules)[i];
    auto path = paths.shown(rule.dir);
    TRY(path);
    rows[i].setPath(kj::arrayPtr(path->data(), path->size()).asBytes());
    auto set = rows[i].initRule();
    set.setDir(rule.dir.value);
    set.setAfterSec(rule.afterSec);
    set.setIgnoreReads(rule.ignoreReads);
    set.setDirsFrom(rule.dirsFrom);
    if (rule.dueAfter(0) > env_.reactor.wallNow()) rows[i].setFirstDueNs(rule.dueAfter(0));
    const auto walk = walks_.find(rule.dir);
    if (walk == walks_.end()) continue;
    rows[i].setPassedNs(walk->second.passedNs);
    rows[i].setInUse(walk->second.inUseAtLastPass);
    rows[i].setRemoved(walk->second.removed);
    rows[i].setRemovedBytes(walk->second.removedBytes);
  }
  return out;
}

}  // namespace cairn::mds

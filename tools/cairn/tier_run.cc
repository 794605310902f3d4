// `cairn tier run`: one pass in the foreground, with the planner and the mover of cairn-tierd.
#include <iostream>

#include "common/base/text.h"
#include "common/base/utc.h"
#include "common/config/config.h"
#include "common/logging/log.h"
#include "tools/cairn/output.h"
#include "tools/cairn/tier.h"
#include "tools/tierd/mover.h"
#include "tools/tierd/planner.h"
#include "tools/tierd/walker.h"

namespace cairn::tools::tier {
namespace {

// Prints a line for each file as it is done, or collects all for --json.
class Progress {
 public:
  Progress(tiering::Link& link, const Request& request, WallNs at)
      : link_(link), request_(request), at_(at) {}

  void moved(const tiering::Move& move) {
    total_.add(move.file.bytes());
    std::set<std::string> sources;
    for (const auto& chunk : move.file.chunks)
      sources.insert(tiering::poolText(link_.map(), chunk.pool));
    std::string from;
    for (const std::string& name : sources) from += (from.empty() ? "" : ",") + name;
    const std::string to = tiering::poolText(link_.map(), move.to.pool);
    if (!request_.json) {
      std::cout << shownName(move.file.path) << ": " << formatBytes(move.file.bytes()) << ", "
                << from << " -> " << to << ": " << reasonText(move, at_) << "\n";
      if (!request_.dryRun) std::cout.flush();
      return;
    }
    nlohmann::json& j = moves_.emplace_back();
    setName(j, "path", move.file.path);
    j["bytes"] = move.file.bytes();
    j["from"] = from;
    j["to"] = to;
    j["reason"] = reasonName(move.reason);
    j["why"] = reasonText(move, at_);
  }

  void stays(const std::string& path, const std::string& why) {
    if (!request_.json) std::cout << shownName(path) << ": stays: " << printable(why) << std::endl;
    skipped_.push_back({{"why", why}});
    setName(skipped_.back(), "path", path);
  }

  void finish(const tiering::Plan& plan) {
    if (request_.json) {
      printJson({{"at", formatUtc(at_)},
                 {"dry_run", request_.dryRun},
                 {"files_seen", plan.files},
                 {"files", total_.files},
                 {"bytes", total_.bytes},
                 {"moves", std::move(moves_)},
                 {"skipped", std::move(skipped_)},
                 {"files_waiting", plan.waiting},
                 {"files_linked", plan.linkedFiles},
                 {"problems", plan.problems}});
      return;
    }
    std::cout << total_.files << " of " << plan.files << " files "
              << (request_.dryRun ? "would move" : "moved") << ": " << formatBytes(total_.bytes)
              << " (" << total_.bytes << " bytes)\n";
    if (plan.linkedFiles != 0)
      std::cout << plan.linkedFiles << " files stay because they have hard links elsewhere\n";
    for (const std::string& problem : plan.problems) std::cout << problem << "\n";
    if (request_.dryRun && total_.files != 0)
      std::cout << "To move exactly these, replace --dry-run by --at " << formatUtc(at_) << "\n";
  }

 private:
  tiering::Link& link_;
  const Request& request_;
  const WallNs at_;
  tiering::Amount total_;
  nlohmann::json moves_ = nlohmann::json::array(), skipped_ = nlohmann::json::array();
};

Task<Result<WallNs>> walkRequested(tiering::Link& link, Event& stop, const Request& request,
                                   WallNs at, tiering::Walker::Visit visit) {
  tiering::Walker walker(link, stop);
  if (request.path.empty()) {
    auto policies = co_await link.policies(true);
    CO_TRY(policies);
    co_return co_await walker.walkAll(std::move(*policies), at, std::move(visit));
  }
  auto above = co_await link.inherited(request.ino, request.directory);
  CO_TRY(above);
  tiering::Walker::Root root{request.ino, request.path, effective(*above, at)};
  if (!request.stages.empty()) {
    auto rule = ruleOf(link.map(), request);
    CO_TRY(rule);
    root.policy.rule = std::move(*rule);
  }
  co_return co_await walker.walk(std::move(root), at, std::move(visit));
}

// True if the file may have changed since a dry run at `at`.
bool changedSince(const tiering::Policy& policy, const tiering::FileInfo& file, WallNs at) {
  const auto byAtime = [](const tiering::Stage& s) { return s.after != 0s && !s.byMtime; };
  return file.ctimeNs > at ||
         (file.atimeNs > at && std::ranges::any_of(policy.rule.stages, byAtime));
}

}  // namespace

Task<Result<void>> run(tiering::Link& link, const Request& request) {
  // In whole microseconds, as it is printed.
  const WallNs at = request.at.empty() ? link.now() / 1000 * 1000 : *parseUtc(request.at);
  Event stop(link.env().reactor);  // never set: the process may end at any moment
  Progress progress(link, request, at);
  tiering::Planner planner(link.map(), at);
  const tiering::Walker::Visit visit = [&](const auto& policy, const auto& file, bool pinned) {
    if (request.at.empty() || !changedSince(policy, file, at))
      return planner.consider(policy, file, pinned);
    progress.stays(file.path, "it was used or changed after " + request.at);
    return tiering::kNever;
  };
  CO_TRY(co_await walkRequested(link, stop, request, at, visit));
  const tiering::Plan plan = std::move(planner).finish();

  uint64_t failed = plan.waiting;
  const auto done = [&](const tiering::Move& move, const Result<void>& outcome) {
    if (outcome) return progress.moved(move);
    const Errc code = outcome.error().code;
    progress.stays(move.file.path,
                   code == Errc::kStale ? "it was removed" : outcome.error().message);
    const bool inUse = code == Errc::kInterrupted || code == Errc::kLeaseLost;
    if (code != Errc::kStale && (!inUse || move.reason == tiering::Reason::kPin)) ++failed;
  };
  if (request.dryRun) {
    for (const tiering::Move& move : plan.moves) progress.moved(move);
  } else {
    tiering::Mover mover(link, stop, {.done = done});
    co_await mover.run(plan.moves);
  }
  progress.finish(plan);
  if (request.dryRun || failed == 0) co_return Result<void>{};
  co_return fail(Errc::kBusy,
                 std::to_string(failed) + " due files have not moved" +
                     (plan.problems.empty() ? "; run this again" : ": " + *plan.problems.begin()));
}

}  // namespace cairn::tools::tier

#include "tools/gateway/s3/transitions.h"

#include <algorithm>

#include "common/wire/cluster_key.h"
#include "tools/tierd/walker.h"

namespace cairn::s3 {

Transitions::Transitions(Env& env, const std::vector<Endpoint>& mds, const StorageClasses& classes,
                         Event& stop)
    : env_(env),
      classes_(classes),
      stop_(stop),
      link_(env, mds),
      mover_(link_, stop,
             {.daemon = true,
              .wanted = [this] { return !link_.cluster().paused && !link_.map().rebalancePaused; },
              .done = std::bind_front(&Transitions::noteOutcome, this)}) {}

Outcome<void> Transitions::checkRole() const {
  if (env_.keys == nullptr || env_.keys->own().checkRole(KeyRole::ADMIN)) return {};
  return refuse(kAccessDenied,
                "transitions need a gateway whose gateway.key has the role admin; see TRANSITIONS "
                "in cairn-s3(7)");
}

Outcome<void> Transitions::checkSteps(const std::vector<Transition>& steps) const {
  for (const Transition& step : steps) TRY(classes_.check(step.storageClass));
  for (const Transition& early : steps)
    for (const Transition& late : steps)
      if (early.days.has_value() == late.days.has_value() &&
          (early.days < late.days || early.dateMs < late.dateMs) &&
          classes_.rankOfClass(late.storageClass) < classes_.rankOfClass(early.storageClass))
        return refuse(kInvalidArgument, "objects cannot move from " + early.storageClass + " to " +
                                            late.storageClass +
                                            "; follow the order of gateway.s3_storage_classes, "
                                            "which lists the coldest class last");
  return enabled_ && !steps.empty() ? checkRole() : Outcome<void>{};
}

Outcome<void> Transitions::check(const Lifecycle& lifecycle) const {
  for (const LifecycleRule& rule : lifecycle.rules) {
    TRY(checkSteps(rule.transitions));
    TRY(checkSteps(rule.noncurrentTransitions));
  }
  return {};
}

Task<Outcome<bool>> Transitions::plan(std::string key, Attr file, InodeId directory,
                                      std::vector<std::string> classes) {
  size_t rank = 0;
  for (const std::string& name : classes) {
    CO_TRY(classes_.check(name));
    rank = std::max(rank, classes_.rankOfClass(name));
  }
  CO_TRY(co_await link_.refresh());
  tiering::Move move;
  tiering::Walker walker(link_, stop_);
  const tiering::Walker::Root root{file.ino, std::move(key), {}};
  CO_TRY(co_await walker.walkFiles(root, [&](const auto& found) { move.file = found; }));
  std::erase_if(move.file.chunks, [&](const tiering::FileChunk& chunk) {
    const Pool* pool = link_.map().pool(chunk.pool);
    return pool == nullptr || classes_.rankOfPool(pool->name) >= rank;
  });
  if (file.size == 0 || move.file.chunks.empty()) co_return true;

  if (file.nlink > 1) co_return false;  // another name may inherit a pin
  auto policies = co_await link_.inherited(file.ino, directory);
  CO_TRY(policies);
  if (tiering::effective(*policies, link_.now())) co_return false;
  for (const auto& [id, pool] : link_.map().pools)
    if (classes_.rankOfPool(pool.name) == rank) move.to.pool = id;
  if (!move.to.pool)
    co_return refuse(
        kInvalidStorageClass,
        "the pool of the transition's class was removed; change gateway.s3_storage_classes");
  move.to.byMtime = true;            // a read does not stop the move
  move.file.ctimeNs = file.ctimeNs;  // a change since the test of the rules stops it
  queued_.push_back(std::move(move));
  co_return true;
}

void Transitions::noteOutcome(const tiering::Move& move, const Result<void>& outcome) {
  switch (outcome ? Errc::kOk : outcome.error().code) {
    case Errc::kOk:
      ++report_.moved;
      break;
    case Errc::kStale:
    case Errc::kInterrupted:
    case Errc::kLeaseLost:
    case Errc::kCanceled:
    case Errc::kWouldBlock:  // another gateway is moving the file
      break;
    default:
      report_.failures.emplace_back(move.file.path, Fault(kInternalError, outcome.error().text()));
  }
}

Task<Transitions::Report> Transitions::run() {
  const auto moves = std::exchange(queued_, {});
  co_await mover_.run(moves);
  co_return std::exchange(report_, {});
}

}  // namespace cairn::s3

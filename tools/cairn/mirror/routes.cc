#include "tools/cairn/mirror/routes.h"

#include <fcntl.h>

#include <algorithm>
#include <iostream>

#include "common/base/text.h"
#include "common/mirror/ledger_names.h"

namespace cairn::tools::mirror {

namespace {

Task<Result<Route>> loadRoute(Ledger& ledger, std::string name) {
  auto notes = co_await routeNotes(ledger, name);
  CO_TRY(notes);
  auto settings = co_await load<Settings>(*notes);
  CO_TRY(settings);
  settings->names.clear();
  settings->holds = {};
  settings->relayed.clear();
  // A round stores its new base before it clears this note. So this order misses no snapshot.
  auto sending = co_await notes->get(kSendingNote);
  CO_TRY(sending);
  auto progress = co_await load<Progress>(*notes);
  CO_TRY(progress);
  auto delivered = co_await load<Delivered>(*notes);
  CO_TRY(delivered);
  if (!progress->snapshot.empty()) {
    auto& list = delivered->snapshots;
    list.erase(std::ranges::find(list, progress->snapshot), list.end());
    list.push_back(progress->snapshot);
  }
  co_return Route{name, *notes, *settings, *progress, *sending, delivered->snapshots};
}

std::string newestInCommon(const Route& a, const Route& b) {
  const auto found = std::find_first_of(a.delivered.rbegin(), a.delivered.rend(),
                                        b.delivered.begin(), b.delivered.end());
  return found == a.delivered.rend() ? "" : *found;
}

Task<Result<void>> releaseInherited(Ledger& ledger, Routes& routes) {
  Holds& holds = routes.stored.holds;
  if (holds.snapshots.empty()) co_return {};
  auto left = co_await inheritedSnapshots(ledger, routes);
  CO_TRY(left);
  const bool allFollow =
      routes.all.size() >= holds.targets &&
      std::ranges::all_of(routes.all, [](const Route& r) { return r.progress.syncedNs != 0; });
  if (!allFollow && !left->empty()) co_return {};
  holds = {.promotions = holds.promotions};
  co_return co_await store(ledger, routes.stored);
}

}  // namespace

const Route* Routes::find(const std::string& name) const {
  const auto found = std::ranges::find(all, name, &Route::name);
  return found == all.end() ? nullptr : &*found;
}

bool Routes::isActive(const Route& route) const {
  return !receives() || stored.relaysTo(route.name);
}

bool Routes::sendsTo(const std::string& name) const {
  const Route* route = find(name);
  return route && (role == Role::kSource || (role == Role::kTarget && isActive(*route)));
}

Duration Routes::intervalOf(const Route& route) const {
  return cairn::mirror::chainInterval(route.settings.every, received);
}

Holds Routes::holds() const {
  std::vector<const Route*> active;
  for (const Route& route : all)
    if (isActive(route)) active.push_back(&route);
  Holds holds = stored.holds;
  holds.targets = std::max<uint64_t>(holds.targets, active.size());
  if (!holds.apply() && stored.relayed.empty()) return {.promotions = holds.promotions};
  for (const Route* route : active) {
    holds.add(route->sending);
    // A route paired with itself gives its base.
    for (const Route* other : active) holds.add(newestInCommon(*route, *other));
  }
  return holds;
}

Task<Result<Routes>> loadRoutes(Ledger& ledger) {
  auto stored = co_await load<Settings>(ledger);
  CO_TRY(stored);
  auto member = co_await load<Membership>(ledger);
  CO_TRY(member);
  Routes routes{*stored, member->role};
  if (routes.receives() && !stored->relayed.empty()) {
    auto received = co_await load<Progress>(ledger);
    CO_TRY(received);
    routes.received = *received;
  }
  if (!stored->path.empty()) stored->names.insert(stored->names.begin(), kDefaultTarget);
  for (const std::string& name : stored->names) {
    auto route = co_await loadRoute(ledger, name);
    CO_TRY(route);
    routes.all.push_back(std::move(*route));
  }
  co_return routes;
}

std::unexpected<Error> noSuchRoute(const Directory& dir, const std::string& name) {
  return fail(Errc::kInvalid,
              quotedName(dir.path) + " has no target with the name " + quotedName(name) +
                  "; see `cairn mirror status`, or add it with: cairn mirror set DIR TARGET" +
                  (name == kDefaultTarget ? "" : " --name " + name));
}

Task<Result<Ledger>> routeNotes(Ledger& ledger, std::string name) {
  if (name == kDefaultTarget) co_return ledger;
  co_return co_await ledger.annex(kRouteInfix + name);
}

Task<Result<void>> clearRoute(Ledger& notes) {
  for (const char* note :
       {Progress::kNote, Delivered::kNote, kSendingNote, kCoverageNote, kPassingNote})
    CO_TRY(co_await notes.set(note, ""));
  co_return {};
}

Task<Result<void>> withRoutes(Ledger& ledger, RoutesWork work) {
  Site& site = ledger.site;
  auto all = co_await site.fs.lookup(kRootInode, kLedgers);
  CO_TRY(all);
  auto file = co_await transfer::lockFile(site, all->ino, ledgerName(ledger.dir.ino) + ".routes",
                                          ledger.dir.path, 10min);
  CO_TRY(file);
  auto routes = co_await loadRoutes(ledger);
  Result<void> done;
  if (routes) done = co_await work(*routes);
  co_await site.fs.release(file->handle);
  CO_TRY(routes);
  co_return done;
}

Task<Result<void>> afterRound(Site& site, Directory dir, Ledger::Work work, LockPiece piece) {
  bool began = false;
  auto done = co_await Ledger::hold(
      site, dir,
      [&](Ledger& ledger) {
        began = true;
        return work(ledger);
      },
      0s, piece);
  if (began || !failedWith(done, Errc::kBusy)) co_return done;
  auto ledger = co_await Ledger::open(site, dir);
  CO_TRY(ledger);
  auto file = co_await site.fs.open(ledger->file(), O_RDWR, false, client::ownCaller());
  CO_TRY(file);
  // If another command has this lock, that one keeps new rounds out.
  if (piece.start == 0) (void)co_await site.fs.lock(file->handle, kWaiterLock, nullptr);
  std::cerr << "cairn: waiting for the end of a round\n";
  done = co_await Ledger::hold(site, dir, work, 1h, piece);
  co_await site.fs.release(file->handle);
  co_return done;
}

Task<Result<void>> pruneSource(Ledger& ledger, std::string mirrorId, std::string base,
                               Routes& routes) {
  CO_TRY(co_await releaseInherited(ledger, routes));
  uint64_t keep = 1;
  for (const Route& route : routes.all) keep = std::max(keep, route.settings.keep);
  co_return co_await prune(ledger, mirrorId, keep, base, routes.holds());
}

Task<Result<std::vector<std::string>>> inheritedSnapshots(Ledger& ledger, const Routes& routes) {
  std::vector<std::string> names;
  if (routes.stored.holds.snapshots.empty()) co_return names;
  auto all = co_await snapshotsOf(ledger);
  CO_TRY(all);
  for (const Snapshot& s : *all)
    if (routes.stored.holds.has(s.name)) names.push_back(s.name);
  co_return names;
}

}  // namespace cairn::tools::mirror

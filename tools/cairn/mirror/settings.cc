// `cairn mirror set`: makes a source, adds a target, or changes the settings of one.
#include "tools/cairn/mirror/commands.h"

#include <algorithm>
#include <iostream>

#include "common/base/text.h"
#include "tools/cairn/mirror/routes.h"

namespace cairn::tools::mirror {

namespace {

bool changesAddress(const Arguments& args, const Settings& stored) {
  return !args.path.empty() && (args.host != stored.host || args.path != stored.path);
}

Task<Result<void>> storeSettings(const Arguments& args, Ledger& ledger) {
  auto s = co_await load<Settings>(ledger);
  CO_TRY(s);
  if (changesAddress(args, *s)) {
    CO_TRY(co_await ledger.set(Progress::kNote, ""));  // it describes the old target
    s->host = args.host;
    s->path = args.path;
  }
  s->every = args.every.value_or(s->every);
  s->timeout = args.timeout.value_or(s->timeout);
  s->keep = args.keep.value_or(s->keep);
  s->rateBytesPerSec = args.rateBytesPerSec.value_or(s->rateBytesPerSec);
  co_return co_await store(ledger, *s);
}

Result<void> checkRoute(const Arguments& args, const Directory& dir, const Routes& routes) {
  const std::string name = args.name.value_or(kDefaultTarget);
  for (const Route& other : routes.all) {
    if (other.name == name || other.settings.host != args.host || other.settings.path != args.path)
      continue;
    const std::string target = quotedName(other.settings.target());
    if (other.name == kDefaultTarget && routes.receives())
      return fail(Errc::kExists, target + " was the target of " + quotedName(dir.path) +
                                     " when that was a source; first run: cairn mirror rm " +
                                     quotedName(dir.path) + " --name " + other.name);
    return fail(Errc::kExists, target +
                                   " is a target already; to change its settings, use --name " +
                                   quotedName(other.name));
  }
  if (routes.find(name)) return {};
  if (args.path.empty() && (args.name || !routes.all.empty())) return noSuchRoute(dir, name);
  if (routes.all.size() < cairn::mirror::kMaxTargets) return {};
  return fail(Errc::kInvalid, quotedName(dir.path) + " has the most targets possible, " +
                                  std::to_string(routes.all.size()) +
                                  "; remove one with: cairn mirror rm DIR --name NAME");
}

void printHowToRun(const char* what, const Arguments& args) {
  std::cout << what << " is set up; start it with: cairn mirror run " << quotedName(args.dir) << " "
            << quotedName(Settings{args.host, args.path}.target())
            << (args.name ? " --name " + *args.name : "") << "\n";
}

std::unexpected<Error> isTarget(const Directory& dir) {
  return fail(Errc::kInvalid,
              quotedName(dir.path) +
                  " is the target of a mirror; change the settings on the source, or see `cairn "
                  "mirror promote`. To pass its snapshots on, give both a TARGET and a --name");
}

// Makes the route `name` send while the directory is a target. The caller stores `routes.stored`.
Task<Result<void>> markRelayed(Ledger& ledger, std::string name, Routes& routes) {
  routes.stored.relayed.push_back(name);
  auto id = co_await ledger.get(kRelayNote);
  CO_TRY(id);
  if (!id->empty()) co_return {};
  co_return co_await ledger.set(kRelayNote, randomId(ledger.site) + randomId(ledger.site));
}

// `mirrorId` is empty for a new mirror.
Task<Result<void>> storeRoute(const Arguments& args, Ledger& ledger, std::string mirrorId,
                              Routes& routes) {
  const std::string name = args.name.value_or(kDefaultTarget);
  const bool startsRelay = routes.receives() && !routes.stored.relaysTo(name);
  // On a target, the ledger's own notes describe the rounds that it receives.
  if (startsRelay && (name == kDefaultTarget || args.path.empty())) co_return isTarget(ledger.dir);
  CO_TRY(checkRoute(args, ledger.dir, routes));
  if (startsRelay) CO_TRY(co_await markRelayed(ledger, name, routes));
  auto notes = co_await routeNotes(ledger, name);
  CO_TRY(notes);
  // An only target has its base just in Progress, which a change of its address or role clears.
  if (!routes.receives() && routes.all.size() == 1 && !routes.find(name))
    CO_TRY(co_await store(routes.all[0].notes, Delivered{routes.all[0].delivered}));
  if (name == kDefaultTarget || routes.find(name)) {
    CO_TRY(co_await storeSettings(args, *notes));
    if (!startsRelay) co_return {};
    co_return co_await store(ledger, routes.stored);
  }
  // The file may be that of a removed target.
  CO_TRY(co_await clearRoute(*notes));
  CO_TRY(co_await notes->set(Settings::kNote, ""));
  CO_TRY(co_await storeSettings(args, *notes));
  auto newest = co_await newestOwnSnapshot(ledger, mirrorId);
  CO_TRY(newest);
  if (startsRelay) {
    // The new target may be a former source, which is down and needs this base.
    if (!newest->empty()) CO_TRY(co_await store(*notes, Delivered{{*newest}}));
  } else if (std::ranges::all_of(routes.all,
                                 [](const Route& r) { return r.progress.snapshot.empty(); })) {
    // If the only target of a mirror was promoted, it has inherited no hold for the old source.
    routes.stored.holds.add(*newest);
  }
  routes.stored.names.push_back(name);
  CO_TRY(co_await store(ledger, routes.stored));
  if (!mirrorId.empty()) printHowToRun("the target", args);
  co_return {};
}

Task<Result<void>> setRoute(const Arguments& args, Ledger& ledger, const std::string& mirrorId) {
  return withRoutes(ledger,
                    std::bind_front(storeRoute, std::cref(args), std::ref(ledger), mirrorId));
}

Task<Result<void>> createSource(const Arguments& args, Ledger& ledger) {
  auto member = co_await load<Membership>(ledger);
  CO_TRY(member);
  CO_TRY(co_await setRoute(args, ledger, member->id));
  if (member->role != Role::kNone) co_return {};  // another command was first
  CO_TRY(co_await store(ledger, Membership{Role::kSource, newMirrorId(ledger.site, ledger.dir)}));
  printHowToRun("the mirror", args);
  co_return {};
}

Task<Result<void>> setAt(const Arguments& args, Site& site, Directory dir) {
  auto member = co_await membershipOf(site, dir);
  CO_TRY(member);
  if (member->role == Role::kNone && !args.path.empty()) {
    CO_TRY(co_await checkOutsideTargets(site, dir));
    co_return co_await Ledger::hold(site, dir, std::bind_front(createSource, std::cref(args)));
  }
  auto ledger = co_await openMirror(site, dir);
  CO_TRY(ledger);
  auto routes = co_await loadRoutes(*ledger);
  CO_TRY(routes);
  const Route* route = routes->find(args.name.value_or(kDefaultTarget));
  if (!route || !routes->isActive(*route) || !changesAddress(args, route->settings))
    co_return co_await setRoute(args, *ledger, member->id);
  // A round in progress would report its success as that of the new target.
  const auto work = [&](Ledger& held) { return setRoute(args, held, member->id); };
  co_return co_await afterRound(site, dir, work, route->notes.ownByte());
}

}  // namespace

Task<Result<void>> setMirror(Env& env, UringReactor&, const Arguments& args) {
  return withDirectory(env, args.dir, std::bind_front(setAt, std::cref(args)));
}

}  // namespace cairn::tools::mirror

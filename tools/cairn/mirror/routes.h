// A *route* is what a source or a relay stores about one of its targets (README.md).
// A *relay* is a target that passes the received snapshots on to further targets. A *base* is the
// snapshot from which a round sends the changes.
#pragma once

#include "tools/cairn/mirror/side.h"

namespace cairn::tools::mirror {

struct Route {
  std::string name;
  Ledger notes;
  Settings settings = {};  // without the fields that describe the whole mirror
  Progress progress = {};
  std::string sending = {};                 // see kSendingNote
  std::vector<std::string> delivered = {};  // see Delivered; ends with the last known base
};

// All routes of a directory, as they were stored at one time.
struct Routes {
  Settings stored;  // of the ledger itself
  Role role = Role::kNone;
  Progress received = {};       // of a relay: its progress as a target
  std::vector<Route> all = {};  // lacks the default route if that has no target

  // Returns null if there is no such route.
  [[nodiscard]] const Route* find(const std::string& name) const;
  // True if the directory is a target, or a demoted source.
  [[nodiscard]] bool receives() const { return role == Role::kTarget || role == Role::kDemoted; }
  // True for all routes of a source. If receives() is true, only the relayed routes
  // (Settings::relayed) are active. For example, a demoted source still stores its old routes, but
  // they are not active.
  [[nodiscard]] bool isActive(const Route& route) const;
  // True if the route exists, and the role allows its rounds.
  [[nodiscard]] bool sendsTo(const std::string& name) const;
  // The time between two rounds of `route`. A relay adds the intervals of all earlier sides of the
  // chain. For example, if the source sends every 5 min and the relay every 10 min, the result is
  // 15 min.
  [[nodiscard]] Duration intervalOf(const Route& route) const;
  // The snapshots that no side may prune. A mirror with only two sides has none.
  [[nodiscard]] Holds holds() const;
};

Task<Result<Routes>> loadRoutes(Ledger& ledger);
// The error for a name that Routes::find() does not know.
std::unexpected<Error> noSuchRoute(const Directory& dir, const std::string& name);
// Opens the notes of a route. Creates their file if necessary.
Task<Result<Ledger>> routeNotes(Ledger& ledger, std::string name);
// Removes the notes about the rounds of a route. Its settings stay.
Task<Result<void>> clearRoute(Ledger& notes);

using RoutesWork = std::function<Task<Result<void>>(Routes&)>;
// Runs `work` while no other process changes the settings, chooses a snapshot to send, or prunes.
// All runners (`cairn mirror run`) wait until `work` ends, so `work` must not use a Link (link.h).
// Lock order: the ledger's lock is first.
Task<Result<void>> withRoutes(Ledger& ledger, RoutesWork work);
// Runs `work` under the lock `piece` of the ledger. If a round has that lock, says so and waits.
Task<Result<void>> afterRound(Site& site, Directory dir, Ledger::Work work,
                              LockPiece piece = transfer::kWholeFileLock);

// Prunes the source after a target has confirmed `base`, and ends holds that are no longer needed.
// Requires: the call is inside withRoutes().
Task<Result<void>> pruneSource(Ledger& ledger, std::string mirrorId, std::string base,
                               Routes& routes);
// The snapshots of Settings::holds that exist.
Task<Result<std::vector<std::string>>> inheritedSnapshots(Ledger& ledger, const Routes& routes);

}  // namespace cairn::tools::mirror

// Slows down the moves of files between pools, so that they do not disturb clients. If the cluster
// is idle, moves run at full speed. While clients are active, two limits apply:
//   - Moves run only for a share of the time.
//   - Each cairn-tierd daemon limits how many files it moves at once. The limit is the number of
//     OSD hosts divided by the number of daemons, but at least 1 and at most kMaxFiles. For
//     example, with 6 hosts and 2 daemons, each daemon moves 3 files at once.
// An *urgent* move (Move::urgent) frees space in a pool that is too full. It may start whenever
// fewer than kMaxFiles files are moving.
#pragma once

#include "tools/tierd/link.h"

namespace cairn::tiering {

class Pacer {
 public:
  static constexpr size_t kMaxFiles = 8;

  // `link` and `stop` must outlive this object. `sharePercent` is the share of the time for which
  // moves may work while clients are active.
  Pacer(Link& link, Event& stop, unsigned sharePercent)
      : link_(link), stop_(stop), sharePercent_(sharePercent) {}

  [[nodiscard]] bool clientsBusy() const;
  // How many files may be moved at once now.
  [[nodiscard]] size_t files() const;
  // Sleeps after a step of a move. `worked` is the time that the step took, and `moving` is the
  // number of files being moved. For an `urgent` move, `sharePercent` counts as at least 50,
  // because clients need the space that the move frees. Errors: kCanceled if `stop` is set.
  Task<Result<void>> rest(Duration worked, size_t moving, bool urgent);

 private:
  // The number of OSD hosts, divided by the number of cairn-tierd daemons.
  [[nodiscard]] double lanes() const;

  Link& link_;
  Event& stop_;
  const unsigned sharePercent_;
};

}  // namespace cairn::tiering

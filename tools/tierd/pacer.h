// Slows moves down so that they do not disturb clients. If the cluster is idle, moves run at full
// speed. While clients are active, moves run only for a share of the time, and few files move at
// once. The limit of a cairn-tierd daemon is the number of OSD hosts divided by the number of
// daemons. It is at least 1 and at most kMaxFiles. An urgent move (Move::urgent) may start whenever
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
  // number of files being moved. An `urgent` move frees space for the clients, so its share of the
  // time is at least half. Errors: kCanceled if `stop` is set.
  Task<Result<void>> rest(Duration worked, size_t moving, bool urgent);

 private:
  // The number of OSD hosts, divided by the number of cairn-tierd daemons.
  [[nodiscard]] double lanes() const;

  Link& link_;
  Event& stop_;
  const unsigned sharePercent_;
};

}  // namespace cairn::tiering

// An entry of the cluster's history, or an alert that has not ended (mds/history/README.md). The
// schema describes the fields. Plain data; any thread.
#pragma once

#include <string>
#include <utility>

#include "common/base/ids.h"
#include "common/base/units.h"
#include "common/schema/mds.capnp.h"

namespace cairn {

struct HistoryEvent {
  using Phase = schema::HistoryEvent::Phase;
  // The kind and the subject, which together identify an alert. The text is not included, because
  // it may change while the alert lasts.
  using Topic = std::pair<std::string, std::string>;

  std::string kind = {}, subject = {}, text = {}, host = {};
  OsdId osd = {};
  bool planned = false;
  Phase phase = Phase::ONCE;
  uint64_t id = 0;
  WallNs timeNs = 0;
  uint32_t lastedSec = 0;

  [[nodiscard]] Topic topic() const { return {kind, subject}; }
  static HistoryEvent read(schema::HistoryEvent::Reader in);
  void write(schema::HistoryEvent::Builder out) const;
};

}  // namespace cairn

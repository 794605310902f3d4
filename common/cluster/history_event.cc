#include "common/cluster/history_event.h"

namespace cairn {

HistoryEvent HistoryEvent::read(schema::HistoryEvent::Reader in) {
  return {.kind = in.getKind(),
          .subject = in.getSubject(),
          .text = in.getText(),
          .host = in.getHost(),
          .osd = OsdId(in.getOsd()),
          .planned = in.getPlanned(),
          .phase = in.getPhase(),
          .id = in.getId(),
          .timeNs = in.getTimeNs(),
          .lastedSec = in.getLastedSec()};
}

void HistoryEvent::write(schema::HistoryEvent::Builder out) const {
  out.setKind(kind);
  out.setSubject(subject);
  out.setText(text);
  out.setHost(host);
  out.setOsd(osd.value);
  out.setPlanned(planned);
  out.setPhase(phase);
  out.setId(id);
  out.setTimeNs(timeNs);
  out.setLastedSec(lastedSec);
}

}  // namespace cairn

// The metrics of the OSD service. They are defined here to keep metric names out of the other code.
#pragma once

#include "common/metrics/metrics.h"

namespace cairn::osd {

struct Probe {
  explicit Probe(MetricsRegistry& m)
      : read(m.op("read")),
        write(m.op("write")),
        zero(m.op("zero")),
        allocate(m.op("allocate")),
        clone(m.op("clone")),
        remove(m.op("remove")),
        replicate(m.op("replicate")),
        extents(m.op("extents")),
        stat(m.op("stat")),
        list(m.op("list")),
        ping(m.op("ping")),
        changes(m.op("changes")),
        digest(m.op("digest")),
        fetch(m.op("fetch")),
        staged(m.op("staged")),
        places(m.op("places")),
        forward(m.op("forward")),
        move(m.op("move")),
        refer(m.op("refer")),
        bytesReadNear(m.counter("osd_near_read_bytes",
                                "Bytes of data sent to near clients in place of the primary.")),
        nearFallbacks(
            m.counter("osd_near_fallbacks",
                      "Reads that came back to this primary because the near copy failed.")),
        bytesRead(m.counter("osd_read_bytes", "Bytes of data returned by reads.")),
        bytesWritten(m.counter("osd_written_bytes", "Bytes of data that clients wrote.")),
        bytesCloned(
            m.counter("osd_cloned_bytes", "Bytes that clients cloned instead of writing them.")),
        bytesReplicated(
            m.counter("osd_replicated_bytes", "Bytes of data stored for other primaries.")),
        refusedBusy(m.counter("osd_refused_busy", "Requests refused because a limit was reached.")),
        refusedStale(
            m.counter("osd_refused_stale", "Requests refused because of their map epoch.")),
        refusedFenced(
            m.counter("osd_refused_fenced", "Requests refused because their session expired.")),
        unhealed(m.counter("osd_unhealed_blocks",
                           "Times that no member had a good copy of a damaged block.")),
        disputed(
            m.counter("osd_disputed_blocks",
                      "Blocks whose copies differed although each copy matched its checksum.")),
        healed(m.counter("osd_healed_blocks",
                         "Damaged blocks that were repaired from another member.")) {}

  OpMetrics &read, &write, &zero, &allocate, &clone;
  OpMetrics &remove, &replicate, &extents, &stat, &list, &ping, &changes, &digest, &fetch, &staged;
  OpMetrics& places;
  OpMetrics& forward;  // one mutation sent to one replica
  OpMetrics& move;     // a read, write or clone for a move between pools, or a deduplication
  OpMetrics& refer;    // a read that asks the primary for a referral
  uint64_t &bytesReadNear, &nearFallbacks;
  uint64_t &bytesRead, &bytesWritten, &bytesCloned, &bytesReplicated;
  uint64_t &refusedBusy, &refusedStale, &refusedFenced, &unhealed, &disputed, &healed;
};

}  // namespace cairn::osd

// The chunks that clients have most recently read from this OSD. cairn-tierd collects them to find
// hot files (tools/tierd/heat.h). In memory only; one reactor thread.
#pragma once

#include <list>
#include <unordered_map>

#include "common/base/ids.h"
#include "common/base/units.h"
#include "common/schema/osd.capnp.h"

namespace cairn::osd {

class RecentReads {
 public:
  // At most this many chunks are remembered, which is as many as fit into one reply. To make room
  // for another chunk, the least recently read chunk is forgotten.
  static constexpr size_t kMaxChunks = 32768;

  void note(ChunkId chunk, InodeId file, TimePoint now);
  // Fills `reply` with the chunks that were read in the last `withinMs`, the most recent first.
  void write(TimePoint now, uint64_t withinMs, schema::OsdReply::Builder reply) const;

 private:
  struct Read {
    ChunkId chunk;
    InodeId file;
    TimePoint at;
  };
  std::list<Read> reads_;  // the newest first
  std::unordered_map<ChunkId, std::list<Read>::iterator> byChunk_;
};

}  // namespace cairn::osd

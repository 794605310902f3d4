#include "osd/service/recent_reads.h"

#include <algorithm>

namespace cairn::osd {

void RecentReads::note(ChunkId chunk, InodeId file, TimePoint now) {
  if (!file) return;
  auto [known, isNew] = byChunk_.try_emplace(chunk);
  if (isNew)
    known->second = reads_.emplace(reads_.begin());
  else
    reads_.splice(reads_.begin(), reads_, known->second);
  reads_.front() = {chunk, file, now};
  if (reads_.size() <= kMaxChunks) return;
  byChunk_.erase(reads_.back().chunk);
  reads_.pop_back();
}

void RecentReads::write(TimePoint now, uint64_t withinMs, schema::OsdReply::Builder reply) const {
  const auto agoMs = [now](const Read& read) {
    return static_cast<uint64_t>((now - read.at) / 1ms);
  };
  const uint64_t limit = std::min<uint64_t>(withinMs, UINT32_MAX);
  const auto end = std::ranges::find_if(reads_, [&](const Read& r) { return agoMs(r) > limit; });
  auto read = reads_.begin();
  for (auto out : reply.initRecentReads(static_cast<uint32_t>(std::distance(read, end)))) {
    out.setChunk(read->chunk.value);
    out.setIno(read->file.value);
    out.setAgoMs(static_cast<uint32_t>(agoMs(*read++)));
  }
}

}  // namespace cairn::osd

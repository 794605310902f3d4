#include "tools/cairn/osd_doubts.h"

#include <algorithm>

namespace cairn::tools {

namespace {

// Allows for writes that a mount has buffered, and for clocks that differ.
constexpr Duration kDoubtMargin = 1min;

// A move between pools or OSDs leaves the file's times alone. If the point was taken during the
// move, the uncopied part of the chunk is a hole. Shards have holes anyway, so they prove nothing.
bool mayBeHalfCopied(const Pool* pool, uint64_t fileBytes, const KnownChunk& known,
                     const StoredChunk& stored) {
  if (pool == nullptr || pool->erasureCoded()) return false;
  const uint64_t start = known.index * kChunkSize;
  return start + stored.blocks * kBlockSize < std::min(fileBytes, start + kChunkSize);
}

}  // namespace

void RebuildDoubts::add(const KnownChunk& known, const std::vector<StoredChunk>& stored) {
  for (const StoredChunk& copy : stored)
    if (known.ino && copy.osd == osd_ && !copy.staged) files_[known.ino].emplace_back(known, copy);
}

Task<Result<std::vector<Finding>>> RebuildDoubts::findings(MdsConnection& mds,
                                                           const ClusterMap& map) {
  if (const OsdEntry* osd = map.osd(osd_); osd_ && (osd == nullptr || !osd->up))
    co_return fail(Errc::kInvalid, "--rebuilt: osd." + std::to_string(osd_.value) +
                                       " is not up; start it, or check its number: cairn osd ls");
  std::vector<Finding> found;
  for (const auto& [ino, chunks] : files_) {
    auto reply = co_await mds.ask([&](schema::MdsRequest::Builder b) { b.setGetattr(ino.value); },
                                  kRecallPatience);
    if (!reply && (reply.error().code == Errc::kStale || reply.error().code == Errc::kNotFound))
      continue;  // removed meanwhile
    CO_TRY(reply);
    const auto file = reply->body<schema::MdsReply>().getAttr();
    const bool changed = file.getCtimeNs() >= pointNs_ - kDoubtMargin.count();
    for (const auto& [known, copy] : chunks) {
      if (!changed && !mayBeHalfCopied(map.pool(known.pool), file.getSize(), known, copy)) continue;
      const std::string text =
          changed ? "the file changed at " + timeText(file.getCtimeNs()) +
                        ", so the chunk may have older data"
                  : "the chunk has holes; unless the file is sparse, they have replaced data";
      found.push_back({Trouble::kDoubtful, known.id, copy.pool, copy.pg, known, {copy}, text});
    }
  }
  co_return found;
}

}  // namespace cairn::tools

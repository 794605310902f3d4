#include "tools/tierd/decision.h"

#include <algorithm>

namespace cairn::tiering {
namespace {

WallNs dueAt(const Stage& stage, const FileInfo& file) {
  if (file.size <= stage.largerBytes) return kNever;
  if (stage.after == 0s) return INT64_MIN;  // also for a file with a time in the future
  return std::min(file.usedNs(stage.byMtime), kNever - stage.after.count()) + stage.after.count();
}

}  // namespace

uint64_t bytesInChunk(uint64_t size, uint32_t index) {
  return std::min(size - std::min(size, index * kChunkSize), kChunkSize);
}

FileInfo FileInfo::read(schema::TierEntry::Reader entry) {
  FileInfo file;
  file.ino = InodeId(entry.getIno());
  file.nlink = entry.getNlink();
  file.size = entry.getSize();
  file.uncounted = entry.getUncounted();
  file.atimeNs = entry.getAtimeNs();
  file.mtimeNs = entry.getMtimeNs();
  file.ctimeNs = entry.getCtimeNs();
  return file;
}

void FileInfo::addChunks(capnp::List<schema::ChunkRef>::Reader list, double density) {
  for (auto c : list) {
    const auto dense = static_cast<double>(bytesInChunk(size, c.getIndex()));
    chunks.push_back({c.getIndex(), ChunkId(c.getChunk()), PoolId(c.getPool()),
                      static_cast<uint64_t>(dense * density)});
  }
}

WallNs FileInfo::usedNs(bool byMtime) const {
  return byMtime ? mtimeNs : std::max(atimeNs, mtimeNs);
}

uint64_t FileInfo::bytes() const {
  uint64_t sum = 0;
  for (const FileChunk& chunk : chunks) sum += chunk.bytes;
  return sum;
}

size_t stageByAge(const Rule& rule, const FileInfo& file, WallNs now) {
  size_t stage = 0;
  for (size_t i = 1; i < rule.stages.size(); ++i)
    if (dueAt(rule.stages[i], file) <= now) stage = i;
  return stage;
}

Move decide(const Policy& policy, const FileInfo& file, WallNs now) {
  const Rule& rule = policy.rule;
  if (!policy) return {};
  // Only a pin moves an empty file, whose chunk takes the next writes and those still buffered.
  if (file.size == 0 && (!policy.pin.pool || policy.pin.byHeat)) return {};
  Move move{.file = file, .to = {policy.pin.pool}, .lowPercent = rule.lowPercent};
  if (policy.pin.pool) {
    move.reason = policy.pin.byHeat ? Reason::kHeat : Reason::kPin;
    std::erase_if(move.file.chunks, [&](const FileChunk& c) { return c.pool == policy.pin.pool; });
    return move;
  }
  const size_t stage = stageByAge(rule, file, now);
  move.to = rule.stages[stage];
  move.reason = stage == 0 ? Reason::kStray : Reason::kAge;
  if (rule.stages.size() == 1) move.lowPercent = kFullPercent;  // no high mark could undo the move
  std::erase_if(move.file.chunks, [&](const FileChunk& c) {
    const size_t at = rule.stageOf(c.pool);
    return at >= stage && at < rule.stages.size();
  });
  return move;
}

WallNs nextChange(const Policy& policy, const FileInfo& file, WallNs now) {
  if (policy.pin.pool) return policy.pin.untilNs == 0 ? kNever : policy.pin.untilNs;
  WallNs next = kNever;
  for (const Stage& stage : policy.rule.stages)
    if (const WallNs due = dueAt(stage, file); due > now) next = std::min(next, due);
  return next;
}

}  // namespace cairn::tiering

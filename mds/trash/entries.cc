#include "mds/trash/entries.h"

#include "mds/ops/unlink.h"
#include "mds/tiering/ops.h"

namespace cairn::mds::ops {
namespace {

bool recordsLosses(const OpContext& ctx) {
  constexpr uint32_t kSinceRules = 33;
  return ctx.command().getRules() >= kSinceRules;
}

bool lingers(const TrashEntry& entry, const Inode& inode) {
  return !entry.bin && inode.trashEntries != 0;
}

void enterBin(OpContext& ctx, const TrashEntry& entry) {
  ctx.state().trash.enqueue(entry);
  TrashBin& bin = ctx.changeBin(entry.bin);
  ++bin.entries;
  bin.bytes += entry.bytes;
}

void leaveBin(OpContext& ctx, const TrashEntry& entry) {
  ctx.state().trash.dequeue(entry);
  TrashBin& bin = ctx.changeBin(entry.bin);
  --bin.entries;
  bin.bytes -= entry.bytes;
}

// Sets the size that the inode's main entry counts.
Result<void> countInBin(OpContext& ctx, const Inode& inode, uint64_t bytes) {
  auto entry = ctx.state().trash.entry(inode.mainEntry);
  TRY(entry);
  if (bytes == entry->bytes) return {};
  leaveBin(ctx, *entry);
  entry->bytes = bytes;
  // A file above the limit cannot stay, and must not push out the others first.
  if (const uint64_t limit = ctx.changeBin(entry->bin).maxBytes; limit != 0 && bytes > limit)
    entry->bin = {};
  enterBin(ctx, *entry);
  ctx.state().trash.put(*entry);
  return {};
}

// Call when `gone` has left the trash, but other entries of the inode stay. Afterwards the inode
// has a main entry, and counts for no bin.
Result<void> uncountRest(OpContext& ctx, const TrashEntry& gone, Inode& inode) {
  if (gone.ref != inode.mainEntry) return countInBin(ctx, inode, 0);
  auto others = ctx.state().trash.namesOf(inode.ino, 1);
  TRY(others);
  if (others->empty())
    return fail(Errc::kCorrupt,
                "the trash lacks an entry of inode " + std::to_string(inode.ino.value));
  inode.mainEntry = others->front().ref;
  return {};
}

}  // namespace

Result<void> trashName(OpContext& ctx, Inode& dir, std::string_view name, Inode& victim) {
  TrashTable& table = ctx.state().trash;
  auto bin = table.binFor(victim.isDirectory() ? victim.ino : dir.ino);
  TRY(bin);
  if (!*bin && victim.trashEntries == 0) return {};
  const auto caller = ctx.command().getCaller();
  // A command removes at most one name, so its log index is a unique id.
  const TrashEntry entry{.ref = {dir.ino, ctx.counters().applied.value + 1},
                         .ino = victim.ino,
                         .bin = *bin,
                         .timeNs = ctx.timeNs(),
                         .session = ctx.session(),
                         .pid = caller.getPid(),
                         .uid = caller.getUid(),
                         .name = std::string(name),
                         .replaced = recordsLosses(ctx) && ctx.command().getMutation().isRename()};
  table.put(entry);
  if (!lingers(entry, victim)) enterBin(ctx, entry);
  ++dir.trashEntries;
  ++victim.trashNames;
  victim.mainEntry = entry.ref;
  return {};
}

Result<void> retire(OpContext& ctx, Inode& inode) {
  ctx.dropOrphan(inode.ino);
  inode.quota = inode.scope = {};
  ctx.store(inode);
  TRY(dropPolicy(ctx, inode.ino));
  return countInBin(ctx, inode, trashedBytes(inode));
}

Result<Inode*> inodeOfTrash(OpContext& ctx, InodeId ino) {
  auto inode = ctx.storedInode(ino);
  if (inode && *inode == nullptr)
    return fail(Errc::kCorrupt, "the trash refers to inode " + std::to_string(ino.value) +
                                    ", which does not exist");
  return inode;
}

Result<void> takeFromTrash(OpContext& ctx, const TrashEntry& entry, Inode& inode) {
  auto found = inodeOfTrash(ctx, entry.ref.dir);
  TRY(found);
  Inode& dir = **found;
  ctx.state().trash.erase(entry);
  if (!lingers(entry, inode)) leaveBin(ctx, entry);
  if (--inode.trashNames != 0) TRY(uncountRest(ctx, entry, inode));
  --dir.trashEntries;
  ctx.store(inode);
  ctx.store(dir);
  if (dir.trashEntries != 0 || dir.trashNames == 0) return {};
  auto above = ctx.state().trash.entry(dir.mainEntry);
  TRY(above);
  if (!above->bin) enterBin(ctx, *above);  // the directory has stopped lingering
  return {};
}

Result<void> purgeFromTrash(OpContext& ctx, TrashEntry entry, Inode& inode) {
  if (lingers(entry, inode)) return {};
  if (inode.trashEntries != 0) {
    leaveBin(ctx, entry);
    entry.bin = {};
    ctx.state().trash.put(entry);
    return {};
  }
  TRY(takeFromTrash(ctx, entry, inode));
  if (recordsLosses(ctx) && !entry.replaced) TRY(ctx.state().trash.noteLoss(entry));
  if (inode.nlink != 0 || ctx.orphan(inode.ino) != nullptr) return {};
  // A large file is freed as an orphan, and the size of an orphan counts for its owners.
  if (ctx.counters().ownerQuotas && inode.isRegular() && inode.trashNames == 0)
    inode.size = inode.allocatedEnd = 0;
  return release(ctx, inode);
}

}  // namespace cairn::mds::ops

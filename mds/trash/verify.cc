#include "mds/trash/verify.h"

#include "mds/state/keys.h"

namespace cairn::mds {

Result<void> verifyTrash(State& state) {
  auto fault = [](InodeId ino, const char* what) {
    return fail(Errc::kCorrupt, "inode " + std::to_string(ino.value) + " " + what);
  };
  std::map<InodeId, Inode> inodes;
  TRY(eachRecord(state.txn, std::string(1, keys::kInode),
                 [&](std::string_view key, std::string_view value) {
                   auto inode = decodeInode(key, value);  // the caller reports damaged inodes
                   if (inode && inode->trashNames + inode->trashEntries != 0)
                     inodes[inode->ino] = *inode;
                   return Result<void>{};
                 }));
  TrashTable stored(state);
  TRY(stored.load());
  auto bins = stored.bins();
  if (bins != state.trash.bins())
    return fail(Errc::kCorrupt, "the stored trash bins differ from those in memory");

  // Each entry is subtracted from the counts that include it, so all counts must end at 0.
  auto left = inodes;
  std::map<std::string, std::string> indexes, expected;
  TRY(eachRecord(state.txn, keys::trashEntries(),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto e = decodeTrashEntry(key, value);
                   TRY(e);
                   --left[e->ino].trashNames;
                   --left[e->ref.dir].trashEntries;
                   const Inode& i = inodes[e->ino];
                   const bool counts =
                       e->ref == i.mainEntry && i.nlink == 0 && !state.orphans.contains(i.ino);
                   if (e->bytes != (counts ? trashedBytes(i) : 0))
                     return fault(e->ino, "has a wrong size in the trash");
                   expected[keys::trashName(e->ino, e->ref.id)] = encodeNumber(e->ref.dir.value);
                   if (!e->bin && i.trashEntries != 0) return {};
                   --bins[e->bin].entries;
                   bins[e->bin].bytes -= e->bytes;
                   expected[keys::trashQueue(e->bin, e->ref.id)] = encodeNumber(e->ref.dir.value);
                   return {};
                 }));
  for (const std::string& prefix : {keys::trashNames(), keys::trashQueue()})
    TRY(eachRecord(state.txn, prefix, [&](std::string_view key, std::string_view value) {
      indexes.emplace(key, value);
      return Result<void>{};
    }));
  if (indexes != expected)
    return fail(Errc::kCorrupt, "the trash's indexes differ from its entries");
  TRY(eachRecord(state.txn, keys::trashLosses(),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   TRY(decodeTrashLoss(key, value));
                   const InodeId dir(keys::be64(key, 2));
                   auto inode = state.txn.get(keys::inode(dir));
                   TRY(inode);
                   if (!*inode) return fault(dir, "is gone, but has a loss in the trash");
                   return {};
                 }));
  for (const auto& [ino, i] : left)
    if (i.trashNames != 0 || i.trashEntries != 0)
      return fault(ino, "has a wrong count of entries in the trash");
  for (const auto& [dir, bin] : bins)
    if (bin.entries != 0 || bin.bytes != 0) return fault(dir, "has a trash bin with wrong totals");
  for (const auto& [ino, i] : inodes) {
    if (i.trashNames != 0 && !stored.entry(i.mainEntry))
      return fault(ino, "lacks its main entry in the trash");
    if (i.nlink == 0 && i.trashNames == 0)
      return fault(ino, "has entries in the trash that no path reaches");
    if (i.nlink == 0 && i.quota && !state.orphans.contains(ino))
      return fault(ino, "is retired, but charged to a quota");
  }
  return {};
}

}  // namespace cairn::mds

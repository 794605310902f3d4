#include "mds/tiering/listing.h"

#include <dirent.h>

#include <algorithm>

#include "mds/state/keys.h"
#include "mds/tiering/records.h"

namespace cairn::mds {
namespace {

// About a millisecond, for which other requests wait.
constexpr size_t kNamesPerListing = 256;

Result<void> writeWholeEntry(StateMachine& state, const Inode& inode,
                             schema::TierEntry::Builder out) {
  writeTierEntry(inode, out);
  auto policy = state.tiering().policy(inode.ino);
  TRY(policy);
  if (*policy) policy->write(out.initPolicy());
  if (!inode.isRegular() || inode.chunkCount == 0) return {};
  auto chunks = state.chunks(inode.ino, 0, tiering::kChunksPerEntry);
  TRY(chunks);
  auto list = out.initChunks(static_cast<uint32_t>(chunks->size()));
  for (uint32_t i = 0; i < list.size(); ++i) writeChunkRef((*chunks)[i], list[i]);
  return {};
}

}  // namespace

void writeChunkRef(const Chunk& chunk, schema::ChunkRef::Builder out) {
  out.setIndex(chunk.index);
  out.setChunk(chunk.id.value);
  out.setPool(chunk.pool.value);
  out.setWritten(chunk.written);
  out.setFrozen(chunk.frozen);
}

void writeTierEntry(const Inode& inode, schema::TierEntry::Builder out) {
  out.setIno(inode.ino.value);
  out.setDirectory(inode.isDirectory());
  out.setNlink(inode.nlink);
  out.setSize(inode.size);
  out.setAtimeNs(inode.atimeNs);
  out.setMtimeNs(inode.mtimeNs);
  out.setCtimeNs(inode.ctimeNs);
  out.setChunkCount(inode.chunkCount);
  out.setUncounted(inode.sparse && !inode.blocks);
  if (inode.blocks && *inode.blocks < inode.denseBlocks())
    out.setDensity(static_cast<float>(*inode.blocks) / static_cast<float>(inode.denseBlocks()));
}

Result<void> listForTiering(StateMachine& state, schema::TierRequest::Listing::Reader args,
                            schema::TierReply::Listing::Builder out) {
  auto top = state.inode(InodeId(args.getIno()));
  TRY(top);
  if (!top->isDirectory()) return writeWholeEntry(state, *top, out.initEntries(1)[0]);
  out.setVersion(top->changeVersion);
  if (args.getKnownVersion() == top->changeVersion) return {};
  auto names = state.readdir(top->ino, std::max(args.getCookie(), kCookieDotDot), kNamesPerListing);
  TRY(names);
  if (names->size() >= kNamesPerListing) out.setCookie(names->back().cookie);
  std::erase_if(*names, [](const Dentry& d) { return d.type != DT_REG && d.type != DT_DIR; });
  auto entries = out.initEntries(static_cast<uint32_t>(names->size()));
  for (uint32_t i = 0; i < entries.size(); ++i) {
    const Dentry& dentry = (*names)[i];
    auto inode = state.inode(dentry.ino);
    TRY(inode);
    entries[i].setName(kj::StringPtr(dentry.name.c_str(), dentry.name.size()).asBytes());
    TRY(writeWholeEntry(state, *inode, entries[i]));
  }
  return {};
}

}  // namespace cairn::mds

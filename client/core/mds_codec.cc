#include "client/core/mds_codec.h"

#include <algorithm>

#include "client/core/decode.h"

namespace cairn::client {

namespace {

std::unexpected<Error> otherKind() {
  return fail(Errc::kBadMessage, "unexpected type of reply from the MDS");
}

// stat(2) counts what is stored, in 512-byte units.
uint64_t blocksOf(const ServerAttr& a) {
  if (S_ISDIR(a.mode)) return kBlockSize / 512;
  if (!S_ISREG(a.mode)) return 0;
  if (a.blocks) return *a.blocks * (kBlockSize / 512);
  return std::min(roundUp(a.size, kBlockSize), uint64_t{a.chunkCount} * kChunkSize) / 512;
}

ChunkList readChunks(capnp::List<schema::ChunkRef>::Reader refs,
                     capnp::List<schema::Permits>::Reader permits) {
  ChunkList list;
  list.chunks.reserve(refs.size());
  for (uint32_t i = 0; i < refs.size(); ++i) {
    const auto r = refs[i];
    const auto permit = i < permits.size() ? permits[i] : schema::Permits::Reader();
    const PoolId pool{r.getPool()};
    list.chunks.emplace_back(r.getIndex(), readChunkAddr(r, permit.getChunk()));
    if (r.getSpare() != 0)
      list.spares.push_back(
          {.chunk = ChunkId{r.getSpare()}, .pool = pool, .permit = permit.getSpare()});
  }
  std::ranges::sort(list.chunks, {}, [](const auto& c) { return c.first; });
  return list;
}

}  // namespace

ChunkAddr readChunkAddr(schema::ChunkRef::Reader ref, uint64_t permit) {
  return {ChunkId{ref.getChunk()}, PoolId{ref.getPool()}, ref.getWritten(), ref.getFrozen(),
          permit};
}

ServerAttr readAttr(schema::Attr::Reader a) {
  ServerAttr out;
  out.ino = InodeId{a.getIno()};
  out.generation = a.getGeneration();
  out.mode = a.getMode();
  out.nlink = a.getNlink();
  out.uid = a.getUid();
  out.gid = a.getGid();
  out.rdev = a.getRdev();
  out.size = a.getSize();
  out.atimeNs = a.getAtimeNs();
  out.mtimeNs = a.getMtimeNs();
  out.ctimeNs = a.getCtimeNs();
  out.btimeNs = a.getBtimeNs();
  out.pool = PoolId{a.getPool()};
  out.parent = InodeId{a.getParent()};
  out.dataVersion = a.getDataVersion();
  out.view = a.getView();
  out.protection = {a.getProtection(), a.getSealedUntilNs()};
  out.writeOnce = a.getWriteOnce();
  out.watched = a.getWatched();
  out.chunkCount = a.getChunkCount();
  out.tailUnclean = a.getTailUnclean();
  out.changeVersion = a.getChangeVersion();
  if (a.getLease() != schema::Lease::NONE)
    out.lease = a.getLease() == schema::Lease::READ ? LeaseMode::kRead : LeaseMode::kWrite;
  out.bare = a.getBare();
  out.underQuota = a.getUnderQuota();
  out.readOnly = a.getReadOnly();
  out.ownerQuotas = a.getOwnerQuotas();
  out.pass = a.getPass();
  out.sparse = a.getSparse();
  if (a.getBlocks() != 0) out.blocks = a.getBlocks() - 1;
  if (a.getDataFence() != 0) out.dataFence = MapEpoch{a.getDataFence() - 1};
  out.expiredWriter = SessionId{a.getExpiredWriter()};
  out.blocks512 = blocksOf(out);
  return out;
}

void writeAttr(const ServerAttr& a, schema::Attr::Builder out) {
  out.setIno(a.ino.value);
  out.setGeneration(a.generation);
  out.setMode(a.mode);
  out.setNlink(a.nlink);
  out.setUid(a.uid);
  out.setGid(a.gid);
  out.setRdev(a.rdev);
  out.setSize(a.size);
  out.setAtimeNs(a.atimeNs);
  out.setMtimeNs(a.mtimeNs);
  out.setCtimeNs(a.ctimeNs);
  out.setBtimeNs(a.btimeNs);
  out.setPool(a.pool.value);
  out.setParent(a.parent.value);
  out.setDataVersion(a.dataVersion);
  out.setView(a.view);
  out.setProtection(a.protection.flags);
  out.setSealedUntilNs(a.protection.sealedUntilNs);
  out.setWriteOnce(a.writeOnce);
  out.setWatched(a.watched);
  out.setChunkCount(a.chunkCount);
  out.setTailUnclean(a.tailUnclean);
  out.setChangeVersion(a.changeVersion);
  out.setBare(a.bare);
  out.setUnderQuota(a.underQuota);
  out.setReadOnly(a.readOnly);
  out.setOwnerQuotas(a.ownerQuotas);
  out.setSparse(a.sparse);
  if (a.blocks) out.setBlocks(*a.blocks + 1);
  if (a.dataFence) out.setDataFence(a.dataFence->value + 1);
  out.setExpiredWriter(a.expiredWriter.value);
}

Attr readTimes(InodeId ino, uint32_t type, schema::Times::Reader times) {
  Attr out;
  out.ino = ino;
  out.mode = type;
  out.atimeNs = times.getAtimeNs();
  out.mtimeNs = times.getMtimeNs();
  out.ctimeNs = times.getCtimeNs();
  return out;
}

Result<ServerAttr> readAttrReply(const InMessage& m) {
  auto body = m.body<schema::MdsReply>();
  if (!body.isAttr()) return otherKind();
  ServerAttr attr = readAttr(body.getAttr());
  attr.leaseSerial = body.getLeaseSerial();
  return attr;
}

ServerEntry readEntry(schema::Entry::Reader entry) {
  return {readAttr(entry.getAttr()), readChunks(entry.getChunks(), entry.getPermits())};
}

Result<ServerEntry> readEntryReply(const InMessage& m) {
  auto body = m.body<schema::MdsReply>();
  if (!body.isEntry()) return otherKind();
  ServerEntry out = readEntry(body.getEntry());
  out.attr.leaseSerial = body.getLeaseSerial();
  return out;
}

Result<std::string> readDataReply(const InMessage& m) {
  auto body = m.body<schema::MdsReply>();
  if (!body.isData()) return otherKind();
  return text(body.getData());
}

Result<ChunkList> readChunksReply(const InMessage& m) {
  auto body = m.body<schema::MdsReply>();
  if (!body.isChunks()) return otherKind();
  return readChunks(body.getChunks().getChunks(), body.getChunks().getPermits());
}

Caller readCaller(schema::Caller::Reader in) {
  return {.uid = in.getUid(),
          .gid = in.getGid(),
          .loginUid = in.getLoginUid(),
          .pid = in.getPid(),
          .process = text(in.getProcess())};
}

void writeCaller(const Caller& caller, schema::Caller::Builder out) {
  out.setUid(caller.uid);
  out.setGid(caller.gid);
  out.setLoginUid(caller.loginUid);
  out.setPid(caller.pid);
  out.setProcess(bytes(caller.process));
}

HeldLock readLock(schema::FileLock::Reader in) {
  return {InodeId{in.getIno()}, static_cast<LockSpace>(in.getSpace()), in.getOwner(),
          LockPiece{in.getStart(), in.getEnd(), static_cast<LockType>(in.getType()), in.getPid()}};
}

void writeLock(const HeldLock& lock, schema::FileLock::Builder out) {
  out.setIno(lock.ino.value);
  out.setOwner(lock.owner);
  out.setSpace(static_cast<schema::LockSpace>(lock.space));
  out.setType(static_cast<schema::LockType>(lock.piece.type));
  out.setStart(lock.piece.start);
  out.setEnd(lock.piece.end);
  out.setPid(lock.piece.pid);
}

void writeMake(const MakeRequest& what, schema::MdsRequest::Builder r) {
  writeCaller(what.caller, r.initCaller());
  auto m = r.initMutate().initMake();
  m.setParent(what.parent.value);
  m.setName(bytes(what.name));
  m.setMode(what.mode);
  m.setUid(what.uid);
  m.setGid(what.gid);
  m.setRdev(what.rdev);
  m.setTarget(bytes(what.target));
  m.setOpen(what.open);
  m.setUmask(what.umask);
  m.setUnnamed(what.unnamed);
}

void writeLink(InodeId ino, InodeId parent, const std::string& name, const Caller& caller,
               schema::MdsRequest::Builder r) {
  writeCaller(caller, r.initCaller());
  auto l = r.initMutate().initLink();
  l.setIno(ino.value);
  l.setParent(parent.value);
  l.setName(bytes(name));
}

void writeRemove(const RemoveRequest& what, schema::MdsRequest::Builder r) {
  writeCaller(what.caller, r.initCaller());
  auto m = r.initMutate().initRemove();
  m.setParent(what.parent.value);
  m.setName(bytes(what.name));
  m.setDirectory(what.directory);
  m.setKeep(what.keep);
}

void writeRename(const RenameRequest& what, schema::MdsRequest::Builder r) {
  writeCaller(what.caller, r.initCaller());
  auto m = r.initMutate().initRename();
  m.setParent(what.parent.value);
  m.setName(bytes(what.name));
  m.setNewParent(what.newParent.value);
  m.setNewName(bytes(what.newName));
  m.setFlags(what.flags);
  m.setKeep(what.keep);
}

void writeSetattr(InodeId ino, const AttrChange& change, schema::MdsRequest::Builder r) {
  writeCaller(change.caller, r.initCaller());
  auto s = r.initMutate().initSetattr();
  s.setIno(ino.value);
  if (change.mode) {
    s.setSetMode(true);
    s.setMode(*change.mode);
  }
  if (change.uid) {
    s.setSetUid(true);
    s.setUid(*change.uid);
  }
  if (change.gid) {
    s.setSetGid(true);
    s.setGid(*change.gid);
  }
  if (change.size) {
    s.setSetSize(true);
    s.setSize(*change.size);
  }
  if (change.atime) {
    s.setSetAtime(true);
    s.setAtimeNow(change.atime->now);
    s.setAtimeNs(change.atime->ns);
  }
  if (change.mtime) {
    s.setSetMtime(true);
    s.setMtimeNow(change.mtime->now);
    s.setMtimeNs(change.mtime->ns);
  }
  s.setClearSuid(change.clearSuid);
}

}  // namespace cairn::client

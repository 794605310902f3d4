#include "client/core/request_inodes.h"

namespace cairn::client {
namespace {

using NeededInodes = std::optional<std::vector<InodeId>>;

NeededInodes justInode(uint64_t ino) {
  return std::vector{InodeId{ino}};
}

NeededInodes listedInodes(capnp::List<uint64_t>::Reader numbers) {
  std::vector<InodeId> inodes;
  for (uint64_t ino : numbers) inodes.emplace_back(ino);
  return inodes;
}

// A change that a program waits for follows all queued ones, so that a crash leaves a prefix.
NeededInodes neededByMutation(schema::Mutation::Reader m) {
  if (m.isCommitWrite()) return justInode(m.getCommitWrite().getIno());
  if (m.isAllocChunks()) return justInode(m.getAllocChunks().getIno());
  if (m.isTailCleaned()) return justInode(m.getTailCleaned().getIno());
  if (m.isSetattr() && m.getSetattr().getHeldNs() != 0) return justInode(m.getSetattr().getIno());
  if (m.isAudit()) return justInode(m.getAudit().getIno());
  if (!m.isAccessed()) return std::nullopt;
  std::vector<InodeId> inodes;
  for (auto access : m.getAccessed().getAccesses()) inodes.emplace_back(access.getIno());
  return inodes;
}

}  // namespace

NeededInodes inodesNeededBy(schema::MdsRequest::Reader r) {
  using Kind = schema::MdsRequest::Which;
  switch (r.which()) {
    case Kind::MUTATE:
      return neededByMutation(r.getMutate());
    case Kind::GETATTR:
      return justInode(r.getGetattr());
    case Kind::READDIR:
      return justInode(r.getReaddir().getIno());
    case Kind::READLINK:
      return justInode(r.getReadlink());
    case Kind::GETXATTR:
      return justInode(r.getGetxattr().getIno());
    case Kind::LISTXATTR:
      return justInode(r.getListxattr());
    case Kind::OPEN:
      return justInode(r.getOpen().getIno());
    case Kind::LEASE:
      return justInode(r.getLease().getIno());
    case Kind::CHUNKS:
      return justInode(r.getChunks().getIno());
    case Kind::STATFS:
      return justInode(r.getStatfsOf());
    case Kind::RELEASE:
      return listedInodes(r.getRelease());
    case Kind::DELEGATE:
      return listedInodes(r.getDelegate());
    // MdsOps::lookup() waits only if the name needs it.
    case Kind::LOOKUP:
    // These must keep their order, so Mount waits for the file before it starts a lock request.
    case Kind::LOCK:
    case Kind::LOCK_CANCEL:
    case Kind::LOCK_PROBED:
    // These depend on no change.
    case Kind::LEASE_RETURN:
    case Kind::KEEPALIVE:
    case Kind::MAP:
      return std::vector<InodeId>{};
    default:
      return std::nullopt;
  }
}

bool isNewChange(schema::MdsRequest::Reader r) {
  return r.isMutate() && !neededByMutation(r.getMutate());
}

}  // namespace cairn::client

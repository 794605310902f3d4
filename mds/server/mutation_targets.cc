#include "mds/server/mutation_targets.h"

#include <algorithm>
#include <cstdio>

#include "mds/ops/context.h"
#include "mds/server/victims.h"
#include "mds/state/versions.h"

namespace cairn::mds {

using schema::Mutation;

Names namesOf(Mutation::Reader m) {
  Names n;
  auto add = [&n](uint64_t parent, capnp::Data::Reader name) {
    n.keys.push_back(NameLocks::key(InodeId{parent}, nameOf(name)));
  };
  auto name = [](uint64_t parent, capnp::Data::Reader data) {
    return Names::Name{InodeId{parent}, nameOf(data)};
  };
  switch (m.which()) {
    case Mutation::MAKE:
      if (!m.getMake().getUnnamed()) add(m.getMake().getParent(), m.getMake().getName());
      break;
    case Mutation::LINK:
      add(m.getLink().getParent(), m.getLink().getName());
      break;
    case Mutation::TRASH_RESTORE:
      add(m.getTrashRestore().getDir(), m.getTrashRestore().getName());
      break;
    case Mutation::REMOVE:
      add(m.getRemove().getParent(), m.getRemove().getName());
      n.victim = name(m.getRemove().getParent(), m.getRemove().getName());
      break;
    case Mutation::RENAME: {
      auto r = m.getRename();
      add(r.getParent(), r.getName());
      add(r.getNewParent(), r.getNewName());
      n.moved = name(r.getParent(), r.getName());
      auto& target = (r.getFlags() & RENAME_EXCHANGE) == 0 ? n.victim : n.exchanged;
      target = name(r.getNewParent(), r.getNewName());
      break;
    }
    default:
      break;
  }
  std::sort(n.keys.begin(), n.keys.end());
  n.keys.erase(std::unique(n.keys.begin(), n.keys.end()), n.keys.end());
  return n;
}

Changed changedBy(Mutation::Reader m) {
  switch (m.which()) {
    case Mutation::MAKE:
      if (m.getMake().getUnnamed()) return {};
      return {InodeId{m.getMake().getParent()}, {}, {}};
    case Mutation::LINK:
      return {InodeId{m.getLink().getParent()}, {}, InodeId{m.getLink().getIno()}};
    case Mutation::TRASH_RESTORE:
      return {InodeId{m.getTrashRestore().getDir()}, {}, {}};
    case Mutation::REMOVE:
      return {InodeId{m.getRemove().getParent()}, {}, {}};
    case Mutation::RENAME:
      return {InodeId{m.getRename().getParent()}, InodeId{m.getRename().getNewParent()}, {}};
    case Mutation::SETATTR:
      return {{}, {}, InodeId{m.getSetattr().getIno()}};
    case Mutation::PROTECT:
      return {{}, {}, InodeId{m.getProtect().getIno()}};
    case Mutation::WORM_SET:
      return {{}, {}, InodeId{m.getWormSet().getDir()}};
    case Mutation::WORM_SEAL:
      return {{}, {}, InodeId{m.getWormSeal().getIno()}};
    case Mutation::WORM_RELEASE:
      return {{}, {}, InodeId{m.getWormRelease().getIno()}};
    case Mutation::SETXATTR:
      return {{}, {}, InodeId{m.getSetxattr().getIno()}};
    case Mutation::REMOVEXATTR:
      return {{}, {}, InodeId{m.getRemovexattr().getIno()}};
    case Mutation::SET_LAYOUT:
      return {{}, {}, InodeId{m.getSetLayout().getIno()}};
    case Mutation::TAIL_DOUBTED:
      return {{}, {}, InodeId{m.getTailDoubted().getIno()}};
    case Mutation::ALLOC_CHUNKS:
      return {{}, {}, InodeId{m.getAllocChunks().getIno()}};
    case Mutation::REMOVE_CHUNKS:
      return {{}, {}, InodeId{m.getRemoveChunks().getIno()}};
    case Mutation::COMMIT_WRITE:
      return {{}, {}, InodeId{m.getCommitWrite().getIno()}};
    case Mutation::TAIL_CLEANED:
      return {{}, {}, InodeId{m.getTailCleaned().getIno()}};
    default:
      return {};
  }
}

Result<void> checkNotInView(Mutation::Reader m) {
  const Changed changed = changedBy(m);
  const InodeId made{m.isMake() ? m.getMake().getParent() : 0};
  for (InodeId ino : {changed.directory, changed.otherDirectory, changed.inode, made})
    if (viewOf(ino) != 0) return fail(Errc::kReadOnly, "snapshots are read-only");
  if ((m.isMake() && nameOf(m.getMake().getName()) == kSnapshotsName) ||
      (m.isTrashRestore() && nameOf(m.getTrashRestore().getName()) == kSnapshotsName) ||
      (m.isLink() && nameOf(m.getLink().getName()) == kSnapshotsName) ||
      (m.isRename() && nameOf(m.getRename().getNewName()) == kSnapshotsName))
    return fail(Errc::kExists,
                "the name .snap is reserved: every directory shows its snapshots there");
  return {};
}

}  // namespace cairn::mds

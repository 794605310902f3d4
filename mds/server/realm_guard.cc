// A request that is not listed here is refused.
#include "mds/server/realm_guard.h"

#include "mds/quota/table.h"
#include "mds/state/versions.h"

namespace cairn::mds {
namespace {

class RealmGuard {
 public:
  RealmGuard(StateMachine& state, InodeId realm) : state_(state), realm_(realm) {}

  Result<void> request(schema::MdsRequest::Reader r) {
    using Kind = schema::MdsRequest::Which;
    switch (r.which()) {
      case Kind::MUTATE:
        return mutation(r.getMutate());
      case Kind::RECLAIM:
        return reclaim(r.getReclaim());
      case Kind::LOOKUP:
        return inside(r.getLookup().getParent());
      case Kind::GETATTR:
        return inside(r.getGetattr());
      case Kind::READDIR:
        return inside(r.getReaddir().getIno());
      case Kind::READLINK:
        return inside(r.getReadlink());
      case Kind::GETXATTR:
        return inside(r.getGetxattr().getIno());
      case Kind::LISTXATTR:
        return inside(r.getListxattr());
      case Kind::TOTALS:
        return inside(r.getTotals().getDir());
      case Kind::OPEN:
        return inside(r.getOpen().getIno());
      case Kind::CHUNKS:
        return inside(r.getChunks().getIno());
      case Kind::LEASE:
        return inside(r.getLease().getIno());
      case Kind::BLOCKERS:
        return inside(r.getBlockers());
      case Kind::TRASH_LIST:
        TRY(inside(r.getTrashList().getVia()));
        return inside(r.getTrashList().getDir());
      case Kind::STATFS:
        return insideOrGone(r.getStatfsOf());
      case Kind::LOCK:
        return insideOrGone(r.getLock().getLock().getIno());
      case Kind::LOCK_TEST:
        return insideOrGone(r.getLockTest().getIno());
      case Kind::QUOTA_RESERVE:
        return insideOrGone(r.getQuotaReserve().getIno());
      case Kind::OWNER_QUOTAS:
        return scopeInRealm(r.getOwnerQuotas().getIno());
      case Kind::RELEASE:
        for (uint64_t ino : r.getOpened()) TRY(insideOrGone(ino));
        return {};
      // These affect only the sender's session.
      case Kind::QUOTA_RETURN:
      case Kind::LEASE_RETURN:
      case Kind::LOCK_CANCEL:
      case Kind::LOCK_PROBED:
      case Kind::KEEPALIVE:
      case Kind::SESSION_CLOSE:
      // These tell a client where the servers are.
      case Kind::MAP:
      case Kind::GROUP:
        return {};
      default:
        return refused();
    }
  }

 private:
  Result<void> mutation(schema::Mutation::Reader m) {
    using Kind = schema::Mutation::Which;
    switch (m.which()) {
      case Kind::SESSION_OPEN:
        return checkRealmExists();
      case Kind::MAKE:
        // Snapshots escape quotas, and the cluster has room for a limited number of them.
        if (viewOf(InodeId{m.getMake().getParent()}) == kListView) return refused();
        return insideOrGone(m.getMake().getParent());
      case Kind::LINK:
        TRY(insideOrGone(m.getLink().getIno()));
        return insideOrGone(m.getLink().getParent());
      case Kind::REMOVE:
        return insideOrGone(m.getRemove().getParent());
      case Kind::RENAME:
        TRY(insideOrGone(m.getRename().getParent()));
        return insideOrGone(m.getRename().getNewParent());
      case Kind::SETATTR:
        return insideOrGone(m.getSetattr().getIno());
      case Kind::PROTECT:
        return insideOrGone(m.getProtect().getIno());
      case Kind::SETXATTR:
        return insideOrGone(m.getSetxattr().getIno());
      case Kind::REMOVEXATTR:
        return insideOrGone(m.getRemovexattr().getIno());
      case Kind::ALLOC_CHUNKS:
        return insideOrGone(m.getAllocChunks().getIno());
      case Kind::REMOVE_CHUNKS:
        return insideOrGone(m.getRemoveChunks().getIno());
      case Kind::COMMIT_WRITE:
        return insideOrGone(m.getCommitWrite().getIno());
      case Kind::TAIL_CLEANED:
        return insideOrGone(m.getTailCleaned().getIno());
      case Kind::SET_LAYOUT:
        return insideOrGone(m.getSetLayout().getIno());
      case Kind::AUDIT:
        return insideOrGone(m.getAudit().getIno());
      case Kind::TRASH_RESTORE:
        return insideOrGone(m.getTrashRestore().getDir());
      case Kind::TRASH_PURGE:
        TRY(insideOrGone(m.getTrashPurge().getVia()));
        return insideOrGone(m.getTrashPurge().getDir());
      case Kind::ACCESSED:
        for (auto access : m.getAccessed().getAccesses()) TRY(insideOrGone(access.getIno()));
        return {};
      default:
        return refused();
    }
  }

  Result<void> reclaim(schema::Reclaim::Reader r) {
    for (auto list : {r.getOpen(), r.getRead(), r.getWrite()})
      for (uint64_t ino : list) TRY(insideOrGone(ino));
    for (auto lock : r.getLocks()) TRY(insideOrGone(lock.getIno()));
    return {};
  }

  // The usage in a scope above the realm includes the files of other tenants.
  Result<void> scopeInRealm(uint64_t ino) {
    if (ino == 0) return refused();
    TRY(inside(ino));
    auto inode = state_.inode(liveOf(InodeId{ino}));
    const InodeId scope = inode ? state_.quotas().scopeInside(*inode) : InodeId();
    return !scope || inside(scope.value) ? Result<void>{} : refused();
  }

  Result<void> checkRealmExists() {
    auto top = state_.inode(realm_);
    if (!top && top.error().code != Errc::kStale) return fail(top.error());
    if (top && top->realm == realm_ && top->nlink != 0) return {};
    return fail(Errc::kAccess,
                "the directory of this key was removed, or a restore has undone its creation; ask "
                "an administrator for a new key");
  }

  Result<void> inside(uint64_t ino) {
    auto inode = state_.inode(InodeId{ino});
    TRY(inode);
    if (inode->realm == realm_) return {};
    return fail(Errc::kAccess, refused().error().message);
  }

  // A repeated change must get its stored reply, even if its inode is gone by now. But an inode
  // that is still to be created is refused: it could appear in another realm while the request
  // waits.
  Result<void> insideOrGone(uint64_t ino) {
    auto checked = inside(ino);
    if (checked || checked.error().code != Errc::kStale) return checked;
    if (isFilesDirectory(InodeId{ino})) return {};
    // A later snapshot can get this view.
    if (viewOf(InodeId{ino}) != 0) return insideOrGone(liveOf(InodeId{ino}).value);
    return state_.mayBeCreated(InodeId{ino}) ? checked : Result<void>{};
  }

  static Result<void> refused() {
    return fail(Errc::kPermission,
                "this key is confined to a directory, and the request needs a key for the whole "
                "cluster; see cairn-keys(7)");
  }

  StateMachine& state_;
  const InodeId realm_;
};

}  // namespace

Result<void> checkInRealm(StateMachine& state, InodeId realm, schema::MdsRequest::Reader request) {
  if (!realm) return fail(Errc::kAccess, "this cluster lists the key without a directory");
  return RealmGuard(state, realm).request(request);
}

}  // namespace cairn::mds

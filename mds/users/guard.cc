#include "mds/users/guard.h"

#include <sys/stat.h>
#include <unistd.h>

#include <ranges>

#include "common/base/snapshot_inodes.h"
#include "mds/ops/context.h"

namespace cairn::mds {
namespace {

Result<std::optional<std::string>> storedXattr(StateMachine& state, const Inode& inode,
                                               std::string_view name) {
  auto value = state.getxattr(inode.ino, name);
  if (!value && value.error().code == Errc::kNoAttribute) return std::nullopt;
  TRY(value);
  return std::move(*value);
}

bool isOnlyForRoot(std::string_view xattr) {
  return xattr.starts_with("trusted.");
}

std::unexpected<Error> outOfReach() {
  return fail(Errc::kAccess, "no path of this key leads to the file");
}

}  // namespace

UserGuard::UserGuard(StateMachine& state, const ClientKey& key, schema::MdsRequest::Reader request)
    : state_(state),
      key_(key),
      request_(request),
      may_(key.user, std::bind_front(storedXattr, std::ref(state))) {}

// ---- Requests ----

// A request that is not listed here is refused.
Result<void> UserGuard::admit() {
  const auto r = request_;
  using Kind = schema::MdsRequest::Which;
  switch (r.which()) {
    case Kind::MUTATE:
      return admitMutation(r.getMutate());
    case Kind::LOOKUP:
      return admitLookup(r.getLookup());
    case Kind::GETATTR:
      return need(r.getGetattr());
    case Kind::READLINK:
      return need(r.getReadlink());
    case Kind::LISTXATTR:
      return need(r.getListxattr());
    case Kind::GETXATTR:
      return admitGetxattr(r.getGetxattr());
    case Kind::TOTALS:
      return admitTotals(InodeId{r.getTotals().getDir()});
    case Kind::READDIR:
      return need(r.getReaddir().getIno(), R_OK);
    case Kind::OPEN:
      return admitOpen(r.getOpen().getIno(), r.getOpen().getWrite());
    case Kind::LEASE:
      return admitOpen(r.getLease().getIno(), r.getLease().getWrite());
    case Kind::CHUNKS:
      return admitOpen(r.getChunks().getIno(), false);
    case Kind::QUOTA_RESERVE:
      return admitOpen(r.getQuotaReserve().getIno(), true);
    case Kind::LOCK:
      if (r.getLock().getLock().getType() == schema::LockType::NONE) return {};
      return need(r.getLock().getLock().getIno());
    case Kind::LOCK_TEST:
      return need(r.getLockTest().getIno());
    case Kind::TRASH_LIST:
      return need(r.getTrashList().getVia(), R_OK);
    case Kind::STATFS:
      return r.getStatfsOf() == 0 ? Result<void>{} : need(r.getStatfsOf());
    case Kind::OWNER_QUOTAS:
      return admitQuota(r.getOwnerQuotas());
    // A session may hold a file that it can no longer reach. See Server::mayReclaim().
    case Kind::RECLAIM:
    // These affect only the sender's session.
    case Kind::QUOTA_RETURN:
    case Kind::RELEASE:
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
      return notForUserKeys();
  }
}

// The state machine checks the right to make the change (changes.h).
Result<void> UserGuard::admitMutation(schema::Mutation::Reader m) {
  // A repeated change gets its stored reply, and does not run again.
  const bool repeated = request_.getSeq() != 0 &&
                        state_.remembers(SessionId{request_.getSession()}, request_.getSeq());
  const auto inode = [&](uint64_t ino, uint32_t rights = 0) {
    return repeated ? Result<void>{} : need(ino, rights);
  };
  using Kind = schema::Mutation::Which;
  switch (m.which()) {
    case Kind::SESSION_OPEN:
      return admitSession();
    case Kind::MAKE:
      // Snapshots escape quotas, and the cluster has room for a limited number of them.
      if (viewOf(InodeId{m.getMake().getParent()}) == kListView) return notForUserKeys();
      return inode(m.getMake().getParent(), X_OK);
    case Kind::LINK:
      TRY(inode(m.getLink().getIno()));
      return inode(m.getLink().getParent(), X_OK);
    case Kind::REMOVE:
      return inode(m.getRemove().getParent(), X_OK);
    case Kind::RENAME:
      TRY(inode(m.getRename().getParent(), X_OK));
      return inode(m.getRename().getNewParent(), X_OK);
    case Kind::SETATTR:
      return inode(m.getSetattr().getIno());
    case Kind::SETXATTR:
      return inode(m.getSetxattr().getIno());
    case Kind::REMOVEXATTR:
      return inode(m.getRemovexattr().getIno());
    case Kind::ALLOC_CHUNKS:
      return inode(m.getAllocChunks().getIno());
    case Kind::REMOVE_CHUNKS:
      return inode(m.getRemoveChunks().getIno());
    case Kind::COMMIT_WRITE:
      return inode(m.getCommitWrite().getIno());
    case Kind::TAIL_CLEANED:
      return inode(m.getTailCleaned().getIno());
    case Kind::TRASH_RESTORE:
      return inode(m.getTrashRestore().getDir(), X_OK);
    case Kind::TRASH_PURGE:
      return inode(m.getTrashPurge().getVia());
    case Kind::AUDIT:
      if (!m.getAudit().isRead()) return notForUserKeys();
      return inode(m.getAudit().getIno(), R_OK);
    case Kind::ACCESSED:  // Server::accessed() skips the files that the user may not read
      return {};
    default:
      return notForUserKeys();
  }
}

Result<void> UserGuard::admitSession() {
  auto top = reach(key_.realm);
  if (top && top->nlink != 0) return {};
  if (!top && top.error().code != Errc::kStale && top.error().code != Errc::kAccess)
    return fail(top.error());
  return fail(Errc::kAccess, "the directory of this key is gone, or user " +
                                 std::to_string(key_.user.uid) +
                                 " may not search a directory above it; ask an administrator");
}

Result<void> UserGuard::admitLookup(schema::Lookup::Reader args) {
  auto dir = reach(InodeId{args.getParent()});
  TRY(dir);
  const auto name = nameOf(args.getName());
  if (name == ".") return {};
  if (!dir->isDirectory()) return fail(Errc::kNotDirectory);
  TRY(may_.check(*dir, X_OK));
  return name == ".." ? need(dir->parent.value) : Result<void>{};
}

Result<void> UserGuard::admitGetxattr(schema::XattrName::Reader args) {
  const auto name = nameOf(args.getName());
  const bool forAll = name.starts_with("system.") || name.starts_with("security.");
  TRY(need(args.getIno(), forAll ? 0 : R_OK));
  if (isOnlyForRoot(name)) return fail(Errc::kNoAttribute);
  return {};
}

// Totals include the subdirectories that the user cannot read.
Result<void> UserGuard::admitTotals(InodeId dir) {
  auto top = reach(dir);
  TRY(top);
  if (may_.owns(*top)) return {};
  return fail(Errc::kPermission, "only its owner may read the totals of a directory");
}

Result<void> UserGuard::admitOpen(uint64_t ino, bool write) {
  auto file = reach(InodeId{ino});
  TRY(file);
  return write ? may_.checkWriteData(*file) : may_.check(*file, R_OK);
}

Result<void> UserGuard::admitQuota(schema::OwnerQuotaList::Reader args) {
  if (!args.hasOnly()) return notForUserKeys();
  if (args.getIno() != 0) TRY(need(args.getIno(), 0));
  const auto owner = args.getOnly();
  if (owner.isUser() && owner.getUser() == key_.user.uid) return {};
  if (owner.isGroup() && key_.user.inGroup(owner.getGroup())) return {};
  return fail(Errc::kNotFound);  // the client asks for all of its local groups
}

// ---- Reach ----

Result<void> UserGuard::need(uint64_t ino, uint32_t rights) {
  auto inode = reach(InodeId{ino});
  TRY(inode);
  return rights != 0 ? may_.check(*inode, rights) : Result<void>{};
}

Result<Inode> UserGuard::reach(InodeId ino) {
  auto inode = state_.inode(ino);
  TRY(inode);
  if (inode->isDirectory()) {
    TRY(inSnapshot(ino) && viewOf(ino) != kListView ? walkUpInSnapshot(*inode) : walkUp(*inode));
  } else if (request_.getPass() != passFor(ino, inode->generation, inode->btimeNs)) {
    if (!inode->parent || inode->nlink == 0) return outOfReach();
    TRY(need(inView(viewOf(ino), inode->parent).value, X_OK));
  }
  return inode;
}

Result<Inode> UserGuard::parentOf(const Inode& dir) {
  if (stepsLeft_ == 0) return fail(Errc::kAccess, "the directory lies too deep for a user key");
  --stepsLeft_;
  return state_.inode(dir.parent);
}

// The user must be able to search all directories above `dir`, and the key's directory must lie on
// that path.
Result<void> UserGuard::walkUp(Inode dir) {
  for (bool inside = false;;) {
    // After a restore, a new directory can get the number of the key's directory.
    inside = inside || (dir.ino == key_.realm && dir.btimeNs <= key_.createdNs);
    if (dir.ino == kRootInode) return inside ? Result<void>{} : outOfReach();
    auto parent = parentOf(dir);
    TRY(parent);
    TRY(may_.check(*parent, X_OK));
    dir = std::move(*parent);
  }
}

// A path can enter a snapshot through the `.snap` of any live directory. From there on, the modes
// in the snapshot apply. The walk always goes on to the snapshot's top, because a client can also
// make up the number of a directory that the snapshot does not contain.
Result<void> UserGuard::walkUpInSnapshot(Inode dir) {
  bool entered = false;
  while (true) {
    if (dir.nlink == 0) return outOfReach();
    entered = entered || need(liveOf(dir.ino).value, X_OK);
    if (viewOf(dir.parent) == kListView) return entered ? Result<void>{} : outOfReach();
    if (liveOf(dir.ino) == kRootInode) return outOfReach();
    auto parent = parentOf(dir);
    TRY(parent);
    if (!entered) TRY(may_.check(*parent, X_OK));
    dir = std::move(*parent);
  }
}

// The number alone would not do: after a restore, another file can get it.
uint64_t UserGuard::passFor(InodeId ino, uint32_t generation, int64_t btimeNs) const {
  return key_.sign({liveOf(ino).value, viewOf(ino), generation, static_cast<uint64_t>(btimeNs)});
}

// ---- Replies ----

void UserGuard::complete(schema::MdsReply::Builder reply) const {
  const auto addPass = [this](schema::Attr::Builder attr) {
    if (!S_ISDIR(attr.getMode()))
      attr.setPass(passFor(InodeId{attr.getIno()}, attr.getGeneration(), attr.getBtimeNs()));
  };
  if (reply.isEntry()) addPass(reply.getEntry().getAttr());
  if (reply.isAttr()) addPass(reply.getAttr());
  if (reply.isReaddir())
    for (auto entry : reply.getReaddir().getEntries())
      if (entry.hasAttr()) addPass(entry.getAttr());
  if (reply.isId()) key_.user.write(reply.initUser());
  if (request_.isListxattr()) {
    std::string shown;
    for (auto part : std::views::split(nameOf(reply.asReader().getData()), '\0'))
      if (const std::string_view name(part.begin(), part.end());
          !name.empty() && !isOnlyForRoot(name))
        shown.append(name).push_back('\0');
    reply.setData(kj::arrayPtr(shown.data(), shown.size()).asBytes());  // zeroes the old list
  }
}

DataAccess UserGuard::accessTo(schema::MdsReply::Reader reply) {
  // The state machine has just allowed the user to write these chunks, or did so before a retry.
  if (request_.isMutate() && reply.isChunks()) return DataAccess::kWrite;
  const InodeId ino{reply.isEntry() ? reply.getEntry().getAttr().getIno()
                                    : request_.getChunks().getIno()};
  const auto file = state_.inode(ino);
  if (!file || !may_.check(*file, R_OK)) return DataAccess::kNone;
  // A snapshot shares chunks with the live file, whose mode may be stricter.
  return !inSnapshot(ino) && may_.checkWriteData(*file) ? DataAccess::kWrite : DataAccess::kRead;
}

}  // namespace cairn::mds

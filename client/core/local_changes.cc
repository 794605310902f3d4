#include "client/core/local_changes.h"

#include <algorithm>
#include <cstdio>

#include "client/core/mds_codec.h"

namespace cairn::client {

namespace {
// Far below the MDS's limit.
constexpr uint32_t kMaxLocalLinks = 1u << 31;

void markChanged(Attr& inode, int64_t atNs) {
  inode.ctimeNs = std::max(inode.ctimeNs + 1, atNs);
}

void markModified(Attr& dir, int64_t atNs) {
  markChanged(dir, atNs);
  dir.mtimeNs = dir.ctimeNs;
}

void countEntry(Attr& dir, const Attr& child) {
  ++dir.size;
  if (S_ISDIR(child.mode)) ++dir.nlink;
}

void uncountEntry(Attr& dir, const Attr& child) {
  --dir.size;
  if (S_ISDIR(child.mode)) --dir.nlink;
}

// The inode that the MDS will keep for this session (Remove.keep), or 0.
InodeId keptOf(const Attr& victim, bool keep) {
  return keep && victim.nlink == 0 && !S_ISREG(victim.mode) ? victim.ino : InodeId{};
}

bool isPlainMake(const MakeRequest& what) {
  if (S_ISLNK(what.mode))
    return !what.target.empty() && what.target.size() <= kMaxSymlinkBytes &&
           !what.target.contains('\0');
  return !what.unnamed && (S_ISREG(what.mode) || S_ISDIR(what.mode));
}

ServerAttr attrOfNew(InodeId ino, const MakeRequest& what, const ServerAttr& dir, int64_t atNs) {
  const bool inherits = (dir.mode & S_ISGID) != 0;
  ServerAttr made;
  made.ino = ino;
  made.mode = what.mode & (S_IFMT | 07777) & ~(what.umask & 0777);
  made.nlink = 1;
  made.uid = what.uid;
  made.gid = inherits ? dir.gid : what.gid;
  made.size = what.target.size();
  made.atimeNs = made.mtimeNs = made.ctimeNs = made.btimeNs = atNs;
  made.pool = dir.pool;
  made.dataFence = dir.dataFence;
  made.lease = LeaseMode::kWrite;
  made.bare = true;
  if (!S_ISDIR(made.mode)) return made;
  if (inherits) made.mode |= S_ISGID;
  made.nlink = 2;
  made.parent = dir.ino;
  made.blocks512 = dir.blocks512;
  return made;
}
}  // namespace

// Writes normally get their mtime from this machine's clock, and make(1) compares the two. So
// prefer that clock to the estimate of the MDS's clock, which lags by the time of a message.
int64_t LocalChanges::nowNs() const {
  constexpr int64_t kMaxLagNs = 100'000'000;
  const int64_t here = core_.env.reactor.wallNow(), there = maps_.mdsTimeNs();
  return there == 0 ? here : std::clamp(here, there, there + kMaxLagNs);
}

Task<bool> LocalChanges::ready() {
  co_await core_.mds.queue().room();
  if (core_.stop.isSet()) co_return false;
  co_return !co_await unwanted();
}

bool LocalChanges::refersTo(InodeId dir, const std::string& name, InodeId ino) {
  return core_.mds.names().name(dir, name) == ino;
}

void LocalChanges::record(Stamp stamp, const std::vector<ServerAttr>& after,
                          ChangeQueue::Change change) {
  NameCache& names = core_.mds.names();
  for (const auto& [dir, name, ino] : change.names) names.learn(dir, name, ino);
  for (const ServerAttr& attr : after) {
    names.doubtAttr(attr.ino);  // for the listing
    names.learn(attr);
    core_.leases.changed(attr.ino);
    files_.see(attr);
  }
  change.fill = [stamp, mutation = std::move(change.fill)](schema::MdsRequest::Builder request) {
    mutation(request);
    auto batched = request.initBatched();
    batched.setTimeNs(stamp.timeNs);
    batched.setIno(stamp.ino.value);
    batched.setVictim(stamp.victim.value);
    batched.setGeneration(stamp.generation);
  };
  core_.mds.queue().push(std::move(change), after);
}

Task<std::optional<ServerAttr>> LocalChanges::make(const MakeRequest& what) {
  const auto isAbsent = [&] { return refersTo(what.parent, what.name, {}); };
  if (!delegations_.enabled() || !isPlainMake(what) || !isAbsent()) co_return std::nullopt;
  co_await delegations_.acquireToCreate(what.parent);
  if (!co_await ready()) co_return std::nullopt;
  auto dir = delegations_.changeable(what.parent);
  // A directory with extended attributes may have a default access control list.
  if (!dir || !dir->bare || dir->nlink >= kMaxLocalLinks || !isAbsent()) co_return std::nullopt;
  const InodeId ino = delegations_.create(what.parent);
  if (!ino) co_return std::nullopt;

  const int64_t now = nowNs();
  ServerAttr made = attrOfNew(ino, what, *dir, now);
  made.generation = static_cast<uint32_t>(core_.env.random.next());
  made.underQuota = static_cast<bool>(delegations_.quota(ino));
  countEntry(*dir, made);
  markModified(*dir, now);
  record({.timeNs = now, .ino = ino, .generation = made.generation}, {*dir, made},
         {.fill = [what](auto request) { writeMake(what, request); },
          .names = {{dir->ino, what.name, ino}},
          .created = ino,
          .targetBytes = what.target.size()});
  co_return made;
}

Task<std::optional<ServerAttr>> LocalChanges::link(InodeId ino, InodeId parent,
                                                   const std::string& name, const Caller& caller) {
  // An inode without cached attributes is usually one without a name, which is never delegated.
  const bool known = delegations_.contains(ino) || core_.mds.names().attr(ino) != nullptr;
  if (!delegations_.enabled() || !known || !refersTo(parent, name, {})) co_return std::nullopt;
  co_await delegations_.acquire(parent, {ino});
  if (!co_await ready()) co_return std::nullopt;
  auto dir = delegations_.changeable(parent), file = delegations_.changeable(ino);
  if (!dir || !file || S_ISDIR(file->mode) || file->nlink >= kMaxLocalLinks ||
      !refersTo(parent, name, {}))
    co_return std::nullopt;
  if (delegations_.quota(ino) != delegations_.quota(parent)) co_return std::nullopt;

  const int64_t now = nowNs();
  ++file->nlink;
  markChanged(*file, now);
  countEntry(*dir, *file);
  markModified(*dir, now);
  record({.timeNs = now}, {*dir, *file},
         {.fill = [=](auto request) { writeLink(ino, parent, name, caller, request); },
          .names = {{parent, name, ino}}});
  co_return file;
}

std::optional<ServerAttr> LocalChanges::unnamed(InodeId ino, bool directory, int64_t atNs) {
  auto victim = delegations_.changeable(ino);
  if (!victim || S_ISDIR(victim->mode) != directory) return std::nullopt;
  if (core_.mds.reports().openUnreported(ino)) return std::nullopt;
  if (directory && (victim->size != 0 || !delegations_.removable(ino))) return std::nullopt;
  victim->nlink = directory ? 0 : victim->nlink - 1;
  markChanged(*victim, atNs);
  return victim;
}

Task<std::optional<InodeId>> LocalChanges::remove(const RemoveRequest& what) {
  if (!delegations_.enabled()) co_return std::nullopt;
  const InodeId ino = core_.mds.names().name(what.parent, what.name).value_or(InodeId{});
  if (!ino) co_return std::nullopt;
  co_await delegations_.acquire(what.parent, {ino});
  if (!co_await ready()) co_return std::nullopt;
  const int64_t now = nowNs();
  auto dir = delegations_.changeable(what.parent), victim = unnamed(ino, what.directory, now);
  if (!dir || !victim || !refersTo(what.parent, what.name, ino)) co_return std::nullopt;

  uncountEntry(*dir, *victim);
  markModified(*dir, now);
  record({.timeNs = now, .victim = ino}, {*dir, *victim},
         {.fill = [what](auto request) { writeRemove(what, request); },
          .names = {{what.parent, what.name, {}}}});
  co_return keptOf(*victim, what.keep);
}

Task<std::optional<InodeId>> LocalChanges::rename(const RenameRequest& what) {
  if (!delegations_.enabled()) co_return std::nullopt;
  const auto source = core_.mds.names().name(what.parent, what.name);
  const auto target = core_.mds.names().name(what.newParent, what.newName);
  if (!source || !*source || !target || source == target) co_return std::nullopt;
  if (what.flags != 0 && (what.flags != RENAME_NOREPLACE || *target)) co_return std::nullopt;
  const bool moves = what.parent != what.newParent;
  co_await delegations_.acquire(what.parent,
                                {moves ? what.newParent : InodeId{}, *source, *target});
  if (!co_await ready()) co_return std::nullopt;
  auto from = delegations_.changeable(what.parent), other = delegations_.changeable(what.newParent);
  auto moved = delegations_.changeable(*source);
  if (!from || !other || !moved || !refersTo(what.parent, what.name, *source) ||
      !refersTo(what.newParent, what.newName, *target))
    co_return std::nullopt;
  // Only the MDS can tell whether a directory would end up below itself.
  if (moves && S_ISDIR(moved->mode)) co_return std::nullopt;
  if (delegations_.quota(*source) != delegations_.quota(what.newParent)) co_return std::nullopt;
  const int64_t now = nowNs();
  const auto victim = *target ? unnamed(*target, S_ISDIR(moved->mode), now) : std::nullopt;
  if (*target && !victim) co_return std::nullopt;

  Attr& to = moves ? *other : *from;
  uncountEntry(*from, *moved);
  countEntry(to, *moved);
  if (victim) uncountEntry(to, *victim);
  markChanged(*moved, now);
  markModified(*from, now);
  markModified(*other, now);
  std::vector<ServerAttr> after{*from, *moved};
  if (moves) after.push_back(*other);
  if (victim) after.push_back(*victim);
  record({.timeNs = now, .ino = *source, .victim = *target}, after,
         {.fill = [what](auto request) { writeRename(what, request); },
          .names = {{what.parent, what.name, {}}, {what.newParent, what.newName, *source}}});
  co_return victim ? keptOf(*victim, what.keep) : InodeId{};
}

AttrChange LocalChanges::withTimes(InodeId ino, AttrChange change) const {
  if (!delegations_.contains(ino)) return change;
  const int64_t now = nowNs();
  for (auto* time : {&change.atime, &change.mtime})
    if (*time && (*time)->now) *time = AttrChange::Time{.ns = now};
  return change;
}

std::optional<ServerAttr> LocalChanges::setattr(InodeId ino, const AttrChange& asked) {
  auto inode = delegations_.changeable(ino);
  if (!inode || asked.size || !core_.mds.queue().hasRoom()) return std::nullopt;
  if (!asked.mode && !asked.uid && !asked.gid && !asked.atime && !asked.mtime) return std::nullopt;
  // Set-id bits, capabilities and access control lists have rules that only the MDS applies.
  if (!inode->bare || (asked.clearSuid && (inode->mode & (S_ISUID | S_ISGID)) != 0))
    return std::nullopt;
  // The commit of earlier writes would undo a new mtime.
  if (const auto file = files_.find(ino); file && file->pending()) return std::nullopt;

  const AttrChange change = withTimes(ino, asked);
  const int64_t now = nowNs();
  applyChange(change, *inode);
  markChanged(*inode, now);
  record({.timeNs = now}, {*inode},
         {.fill = [=](auto request) { writeSetattr(ino, change, request); }});
  return inode;
}

}  // namespace cairn::client

#include "mds/ops/context.h"

#include <sys/stat.h>

#include "common/base/assert.h"
#include "mds/ops/limits.h"
#include "mds/ops/parents.h"
#include "mds/worm/ops.h"

namespace cairn::mds {

OpContext::OpContext(State& state, schema::Command::Reader command,
                     kj::ArrayPtr<capnp::word> scratch)
    : state_(state), command_(command), counters_(state.counters), scratch_(scratch) {}

int64_t OpContext::changeNs() const {
  constexpr int64_t kMaxAheadNs = 1'000'000'000;
  if (!command_.hasBatched()) return timeNs();
  return std::min(command_.getBatched().getTimeNs(), timeNs() + kMaxAheadNs);
}

Result<Inode*> OpContext::storedInode(InodeId ino) {
  if (auto it = inodes_.find(ino); it != inodes_.end())
    return it->second.gone ? nullptr : &it->second.inode;
  auto inode = state_.inode(ino);
  TRY(inode);
  if (!*inode) return nullptr;
  auto [it, isNew] = inodes_.try_emplace(ino);
  it->second.charged = Charge::of(**inode);
  it->second.owners = ownersOf(**inode);
  it->second.inode = std::move(**inode);
  return &it->second.inode;
}

Result<Inode*> OpContext::inode(InodeId ino) {
  auto inode = storedInode(ino);
  TRY(inode);
  if (*inode == nullptr) return fail(Errc::kStale);
  if ((*inode)->nlink == 0) {
    const auto* holders = orphan(ino);
    if (holders == nullptr || holders->empty()) return fail(Errc::kStale);
  }
  return inode;
}

Result<Inode*> OpContext::directory(InodeId ino) {
  auto dir = inode(ino);
  TRY(dir);
  if (!(*dir)->isDirectory()) return fail(Errc::kNotDirectory);
  if ((*dir)->nlink == 0) return fail(Errc::kNotFound);
  return dir;
}

Result<Inode*> OpContext::regularFile(InodeId ino) {
  auto file = inode(ino);
  TRY(file);
  if ((*file)->isDirectory()) return fail(Errc::kIsDirectory);
  if (!(*file)->isRegular()) return fail(Errc::kInvalid);
  return file;
}

Inode& OpContext::add(InodeId ino, uint32_t mode) {
  ++counters_.counts.inodes;
  Loaded& made = inodes_[ino];
  made.dirty = made.dated = made.changed = true;
  Inode& i = made.inode;
  i.ino = ino;
  i.generation = command_.hasBatched() ? command_.getBatched().getGeneration()
                                       : static_cast<uint32_t>(command_.getRandom());
  i.mode = mode;
  i.nlink = S_ISDIR(mode) ? 2 : 1;
  i.atimeNs = i.mtimeNs = i.ctimeNs = i.btimeNs = changeNs();
  i.changeVersion = 1;
  return i;
}

Inode& OpContext::newInode(uint32_t mode, uint32_t uid, uint32_t gid, const Inode& dir,
                           InodeId reserved) {
  Inode& i = add(reserved ? reserved : InodeId(counters_.nextInode++), mode);
  i.uid = uid;
  i.gid = gid;
  i.realm = dir.realm;
  i.worm = dir.worm;
  setPool(i, dir.pool);
  return i;
}

Inode& OpContext::newRoot(PoolId pool) {
  Inode& root = add(kRootInode, S_IFDIR | 0755);
  setPool(root, pool);
  root.parent = kRootInode;
  return root;
}

OpContext::Loaded& OpContext::loaded(const Inode& inode) {
  auto it = inodes_.find(inode.ino);
  CAIRN_ASSERT(it != inodes_.end() && &it->second.inode == &inode,
               "an operation changes inodes of its own context");
  return it->second;
}

void OpContext::touch(Inode& inode) {
  Loaded& entry = loaded(inode);
  if (entry.dirty) return;
  entry.dirty = entry.changed = true;
  ++inode.changeVersion;
}

void OpContext::changed(Inode& inode) {
  touch(inode);
  if (std::exchange(loaded(inode).dated, true)) return;
  // Backups and make(1) need ctime to advance with every change, even if the clock was set back or
  // is behind the previous leader's.
  inode.ctimeNs = std::max(inode.ctimeNs + 1, changeNs());
}

void OpContext::modified(Inode& inode) {
  changed(inode);
  inode.mtimeNs = inode.ctimeNs;
}

void OpContext::setPool(Inode& inode, PoolId pool) {
  if (inode.pool) countUse(inode.pool, {.inodes = -1});
  countUse(pool, {.inodes = 1});
  inode.pool = pool;
}

void OpContext::dropInode(Inode& inode) {
  loaded(inode).gone = true;
  countUse(inode.pool, {.inodes = -1});
  --counters_.counts.inodes;
}

const std::vector<SessionId>* OpContext::orphan(InodeId ino) const {
  if (auto it = orphans_.find(ino); it != orphans_.end())
    return it->second ? &*it->second : nullptr;
  auto it = state_.orphans.find(ino);
  return it == state_.orphans.end() ? nullptr : &it->second;
}

Result<Inode*> OpContext::child(Inode& dir, std::string_view name) {
  auto entry = state_.dentry(dir.ino, name);
  TRY(entry);
  if (!*entry) return nullptr;
  auto inode = storedInode((*entry)->ino);
  TRY(inode);
  if (*inode == nullptr)
    return fail(Errc::kCorrupt, "an entry of directory " + std::to_string(dir.ino.value) +
                                    " names inode " + std::to_string((*entry)->ino.value) +
                                    ", which does not exist");
  return inode;
}

Result<bool> OpContext::isBelow(const Inode& dir, const Inode& ancestor) {
  const Inode* at = &dir;
  for (uint32_t depth = 0; depth < ops::kMaxDepth; ++depth) {
    if (at->ino == ancestor.ino) return true;
    if (at->ino == kRootInode) return false;
    auto up = storedInode(at->parent);
    TRY(up);
    if (*up == nullptr)
      return fail(Errc::kCorrupt, "directory " + std::to_string(at->ino.value) +
                                      " has a parent that does not exist");
    at = *up;
  }
  return fail(Errc::kTooManyLinks);
}

Result<bool> OpContext::hasEntry(const Inode& dir, std::string_view name) {
  auto entry = state_.dentry(dir.ino, name);
  TRY(entry);
  return entry->has_value();
}

void OpContext::attach(Inode& dir, std::string_view name, Inode& child) {
  const auto type = static_cast<uint8_t>((child.mode & S_IFMT) >> 12);  // DT_*, as IFTODT(3)
  state_.putDentry(dir.ino, name, {child.ino, type, state_.snapshots.last});
  if (auto noted = state_.trail.attached(dir.ino, name, child); !noted) failure_ = noted.error();
  if (auto noted = quotas_.attached(dir, name, child); !noted) failure_ = noted.error();
  if (auto noted = ops::queueForSeal(*this, child, dir.ino); !noted) failure_ = noted.error();
  ++dir.size;
  if (child.isDirectory()) ++dir.nlink;
  // A second name clears `parent`, so the observer must see the file before that.
  if (!child.isDirectory() && child.nlink != 1 && state_.inodeObserver) state_.inodeObserver(child);
  ops::addParent(*this, child, dir.ino);
  touch(child);
}

void OpContext::detach(Inode& dir, std::string_view name, Inode& child) {
  if (const uint64_t newest = snapshotOf(dir.ino); newest != 0) {
    auto entry = state_.dentry(dir.ino, name);
    if (!entry) failure_ = std::move(entry).error();
    if (entry && *entry && newest > (*entry)->since) versions_.keepDentry(dir.ino, name, newest);
  }
  state_.eraseDentry(dir.ino, name);
  if (auto noted = state_.trail.detached(dir.ino, name, child); !noted) failure_ = noted.error();
  if (auto noted = quotas_.detached(dir, name, child); !noted) failure_ = noted.error();
  --dir.size;
  if (child.isDirectory()) --dir.nlink;
  ops::removeParent(child, dir.ino);
}

void OpContext::setParentsFilled() {
  parentsFilled_ = true;
  counters_.linkDirsFilled = ops::recordsLinkDirs(*this);
}

uint64_t OpContext::snapshotOf(InodeId ino) {
  if (state_.snapshots.all.empty()) return 0;
  auto [it, isNew] = snapshotOf_.try_emplace(ino);
  if (isNew) {
    auto newest = state_.newestOf(ino);
    if (newest)
      it->second = *newest;
    else
      failure_ = std::move(newest).error();
  }
  return it->second;
}

Result<void> OpContext::chargeOwners() {
  for (const auto& [ino, entry] : inodes_) {
    if (!entry.gone && !entry.dirty) continue;
    const Charge now = entry.gone ? Charge() : Charge::of(entry.inode);
    owners_.transfer(ino, {entry.owners, entry.charged, state_.orphans.contains(ino)},
                     {ownersOf(entry.inode), now, orphan(ino) != nullptr});
  }
  return owners_.judge();
}

Result<void> OpContext::chargeQuotas() {
  if (failure_) return fail(*failure_);
  if (!quotas_.active()) return counters_.ownerQuotas ? chargeOwners() : Result<void>{};
  TRY(quotas_.recount());
  TRY(chargeOwners());
  for (const auto& [ino, entry] : inodes_)
    if (entry.gone || entry.dirty)
      quotas_.transfer(entry.charged, entry.gone ? Charge() : Charge::of(entry.inode));
  return quotas_.judge();
}

Result<void> OpContext::preserveInodes() {
  const uint64_t last = state_.snapshots.last;
  for (auto& [ino, entry] : inodes_) {
    if (last == 0 || !(entry.changed || entry.gone)) continue;
    auto old = state_.inode(ino);
    TRY(old);
    if (*old) {
      entry.inode.seen = snapshotOf(ino);
      if (entry.inode.seen > (*old)->since) versions_.keepInode(ino, entry.inode.seen);
    }
    entry.inode.since = last;
  }
  if (failure_) return fail(*failure_);
  return {};
}

void OpContext::countUse(PoolId pool, UseChange change) {
  UseChange& sum = useChanges_[pool];
  sum.chunks += change.chunks;
  sum.inodes += change.inodes;
  sum.garbage += change.garbage;
  counters_.counts.chunks += static_cast<uint64_t>(change.chunks);
}

ClusterState& OpContext::changeCluster() {
  if (!newCluster_) newCluster_ = state_.cluster;
  return *newCluster_;
}

TrashBin& OpContext::changeBin(InodeId dir) {
  const auto& bins = state_.trash.bins();
  return newBins_.try_emplace(dir, bins.contains(dir) ? bins.at(dir) : TrashBin{dir}).first->second;
}

schema::MdsReply::Builder OpContext::reply() {
  if (!message_) {
    message_.emplace(scratch_);
    return message_->initRoot<schema::MdsReply>();
  }
  return message_->getRoot<schema::MdsReply>();
}

namespace {
void writeChunks(capnp::List<schema::ChunkRef>::Builder list, const std::vector<Chunk>& chunks) {
  for (uint32_t i = 0; i < chunks.size(); ++i) {
    list[i].setIndex(chunks[i].index);
    list[i].setChunk(chunks[i].id.value);
    list[i].setPool(chunks[i].pool.value);
    list[i].setWritten(chunks[i].written);
    list[i].setFrozen(chunks[i].frozen);
    list[i].setSpare(chunks[i].spare.value);
  }
}
}  // namespace

void OpContext::replyEntry(const Inode& inode, const std::vector<Chunk>& chunks) {
  auto entry = reply().initEntry();
  inode.write(entry.initAttr());
  if (!chunks.empty()) writeChunks(entry.initChunks(static_cast<uint32_t>(chunks.size())), chunks);
}

void OpContext::replyChunks(const std::vector<Chunk>& chunks) {
  writeChunks(reply().initChunks().initChunks(static_cast<uint32_t>(chunks.size())), chunks);
}

void OpContext::finish() {
  const bool observed = state_.inodeObserver && !command_.getMutation().isAccessed();
  for (auto& [ino, entry] : inodes_) {
    if (observed && (entry.gone || entry.dirty)) state_.inodeObserver(entry.inode);
    if (entry.gone)
      state_.dropInode(ino);
    else if (entry.dirty)
      state_.setInode(entry.inode);
  }
  for (auto& [ino, holders] : orphans_) {
    if (holders)
      state_.setOrphan(ino, std::move(*holders));
    else
      state_.dropOrphan(ino);
  }
  for (auto [pool, change] : useChanges_) {
    PoolUse use = state_.poolUse[pool];
    use.chunks += static_cast<uint64_t>(change.chunks);
    use.inodes += static_cast<uint64_t>(change.inodes);
    use.garbage += static_cast<uint64_t>(change.garbage);
    state_.setPoolUse(pool, use);
  }
  if (newSession_) state_.setSession(*newSession_);
  if (ended_) state_.dropSession(*ended_);
  if (!newSnapshots_.empty() || command_.getMutation().isStarted())
    state_.snapshots.changedNs = std::max(state_.snapshots.changedNs + 1, timeNs());
  for (auto& [number, snapshot] : newSnapshots_) {
    if (snapshot)
      state_.setSnapshot(std::move(*snapshot));
    else
      state_.dropSnapshot(number);
  }
  if (parentsFilled_) state_.setParentsFilled();
  for (auto& [dir, schedule] : newSchedules_) {
    if (schedule.everySec != 0)
      state_.setSchedule(dir, std::move(schedule));
    else
      state_.dropSchedule(dir);
  }
  versions_.finish();
  quotas_.finish();
  owners_.finish();
  for (const auto& [dir, bin] : newBins_) state_.trash.set(bin);
  if (newCluster_) state_.setCluster(std::move(*newCluster_));
  state_.counters = counters_;
}

std::string OpContext::takeReply() {
  if (!message_) return {};
  auto segments = message_->getSegmentsForOutput();
  auto flat = [](kj::ArrayPtr<const capnp::word> words) {
    auto bytes = words.asBytes();
    return std::string(reinterpret_cast<const char*>(bytes.begin()), bytes.size());
  };
  if (segments.size() == 1) return flat(segments[0]);
  auto root = message_->getRoot<schema::MdsReply>().asReader();
  capnp::MallocMessageBuilder whole(static_cast<uint32_t>(root.totalSize().wordCount + 1));
  whole.setRoot(root);
  auto only = whole.getSegmentsForOutput();
  CAIRN_ASSERT(only.size() == 1, "a message copied into enough room has one segment");
  return flat(only[0]);
}

Result<void> checkName(std::string_view name) {
  if (name.size() > kMaxNameBytes) return fail(Errc::kNameTooLong);
  if (name.empty() || name == "." || name == "..") return fail(Errc::kInvalid);
  if (name.find('/') != name.npos || name.find('\0') != name.npos) return fail(Errc::kInvalid);
  return {};
}

}  // namespace cairn::mds

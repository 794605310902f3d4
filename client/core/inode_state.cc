#include "client/core/inode_state.h"

#include <algorithm>

namespace cairn::client {

void InodeState::learn(const ServerAttr& a) {
  // `readOnly` describes a lease, so only the grant of a write lease replaces it.
  if (!loaded_ || a.lease == LeaseMode::kWrite || a.lease == LeaseMode::kShared)
    server_.readOnly = a.readOnly;
  // Answers may overtake each other.
  if (loaded_ && a.changeVersion < server_.changeVersion) return;
  const bool readOnly = server_.readOnly;
  server_ = a;
  server_.readOnly = readOnly;
  if (!loaded_) dataVersion_ = a.dataVersion;
  if (a.dataVersion == dataVersion_) dataCtimeNs_ = a.ctimeNs;
  loaded_ = true;
}

void InodeState::learnOwn(const ServerAttr& a) {
  if (a.mtimeNs == unansweredNs_) unansweredNs_.reset();
  learn(a);
  dataVersion_ = std::max(dataVersion_, a.dataVersion);
  dataCtimeNs_ = std::max(dataCtimeNs_, a.ctimeNs);
  ownVersion_ = dataVersion_;
}

bool InodeState::takeOver(const ServerAttr& a) {
  const bool changed = loaded_ && !knows(a);
  // The reply to this client's last commit may have been lost.
  const bool own =
      std::exchange(unansweredNs_, {}) == a.mtimeNs && a.dataVersion == dataVersion_ + 1;
  // An empty commit or a move to another pool can raise the data version, but not the ctime.
  if (loaded_ && !own && a.dataVersion > dataVersion_ && a.ctimeNs != dataCtimeNs_)
    ++foreignWrites_;
  dataCtimeNs_ = a.ctimeNs;
  learn(a);
  doubted_ = false;
  dataVersion_ = a.dataVersion;
  return changed;
}

void InodeState::wrote(int64_t nowNs) {
  mtimeNs_ = nowNs;
  ++writes_;
  held_.written();
}

void InodeState::hold(const AttrChange& change, int64_t nowNs) {
  held_.add(change, std::max(merged(0).ctimeNs + 1, nowNs));
}

void InodeState::stored(uint64_t end) {
  storedEnd_ = std::max(storedEnd_, end);
  uncommitted_ = true;
}

void InodeState::resized() {
  storedEnd_ = 0;
  mtimeNs_.reset();
  uncommitted_ = false;
}

InodeState::Commit InodeState::beginDate() {
  if (mtimeNs_ && *mtimeNs_ != server_.mtimeNs) unansweredNs_ = mtimeNs_;
  return {0, mtimeNs_, writes_};
}

InodeState::Commit InodeState::beginCommit(uint64_t maxSize) {
  Commit commit = beginDate();
  if (grown(maxSize)) commit.size = std::min(storedEnd_, maxSize);
  uncommitted_ = false;
  return commit;
}

void InodeState::committed(const Commit& commit) {
  if (storedEnd_ <= server_.size) storedEnd_ = 0;
  if (writes_ == commit.writes) mtimeNs_.reset();
}

void InodeState::abandonCommit() {
  storedEnd_ = 0;
  mtimeNs_.reset();
  uncommitted_ = false;
}

uint64_t InodeState::size(uint64_t dirtyEnd) const {
  return std::max({server_.size, storedEnd_, dirtyEnd});
}

Attr InodeState::merged(uint64_t dirtyEnd) const {
  Attr a = server_;
  if (!S_ISREG(a.mode)) return a;
  uint64_t now = size(dirtyEnd);
  if (now > a.size) {
    // Count buffered data as stored.
    a.blocks512 += (roundUp(now, kBlockSize) - roundUp(a.size, kBlockSize)) / 512;
    a.size = now;
  }
  if (mtimeNs_) {
    // The file may have no chunk yet, and programs take a file without blocks for one hole.
    if (a.blocks512 == 0) a.blocks512 = roundUp(now, kBlockSize) / 512;
    a.mtimeNs = *mtimeNs_;
    a.ctimeNs = std::max(a.ctimeNs + 1, a.mtimeNs);  // as commitWrite will set it
  }
  held_.applyTo(a);
  return a;
}

}  // namespace cairn::client

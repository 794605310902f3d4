#include "client/core/passes.h"

#include <algorithm>
#include <utility>

namespace cairn::client {
namespace {

uint64_t fileNamedBy(schema::Mutation::Reader m) {
  using Kind = schema::Mutation::Which;
  switch (m.which()) {
    case Kind::LINK:
      return m.getLink().getIno();
    case Kind::SETATTR:
      return m.getSetattr().getIno();
    case Kind::SETXATTR:
      return m.getSetxattr().getIno();
    case Kind::REMOVEXATTR:
      return m.getRemovexattr().getIno();
    case Kind::ALLOC_CHUNKS:
      return m.getAllocChunks().getIno();
    case Kind::REMOVE_CHUNKS:
      return m.getRemoveChunks().getIno();
    case Kind::COMMIT_WRITE:
      return m.getCommitWrite().getIno();
    case Kind::TAIL_CLEANED:
      return m.getTailCleaned().getIno();
    case Kind::AUDIT:
      return m.getAudit().getIno();
    default:
      return 0;
  }
}

// The inode of the request that need not be a directory, or 0.
uint64_t fileNamedBy(schema::MdsRequest::Reader r) {
  using Kind = schema::MdsRequest::Which;
  switch (r.which()) {
    case Kind::MUTATE:
      return fileNamedBy(r.getMutate());
    case Kind::LOOKUP:
      return r.getLookup().getParent();
    case Kind::GETATTR:
      return r.getGetattr();
    case Kind::READLINK:
      return r.getReadlink();
    case Kind::LISTXATTR:
      return r.getListxattr();
    case Kind::GETXATTR:
      return r.getGetxattr().getIno();
    case Kind::OPEN:
      return r.getOpen().getIno();
    case Kind::LEASE:
      return r.getLease().getIno();
    case Kind::CHUNKS:
      return r.getChunks().getIno();
    case Kind::QUOTA_RESERVE:
      return r.getQuotaReserve().getIno();
    case Kind::LOCK_TEST:
      return r.getLockTest().getIno();
    case Kind::LOCK:
      return r.getLock().getLock().getIno();
    case Kind::STATFS:
      return r.getStatfsOf();
    default:
      return 0;
  }
}

}  // namespace

void Passes::learn(InodeId file, uint64_t pass) {
  entries_[file] = {pass, true};
  if (entries_.size() < sweepAt_) return;
  for (auto it = entries_.begin(); it != entries_.end();)
    it = std::exchange(it->second.recent, false) || inUse_(it->first) ? std::next(it)
                                                                      : entries_.erase(it);
  sweepAt_ = entries_.size() + std::max(kRecent, entries_.size() / 2);
}

void Passes::addTo(schema::MdsRequest::Builder request) const {
  if (entries_.empty()) return;
  const auto found = entries_.find(InodeId{fileNamedBy(request.asReader())});
  if (found != entries_.end()) request.setPass(found->second.pass);
}

}  // namespace cairn::client

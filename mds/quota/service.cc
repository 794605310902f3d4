#include "mds/quota/service.h"

#include <algorithm>
#include <cstdio>

#include "common/base/snapshot_inodes.h"
#include "mds/ops/context.h"
#include "mds/server/admission.h"
#include "mds/state/path_finder.h"

namespace cairn::mds {
namespace {

void writeMeter(const QuotaMeter& meter, schema::QuotaReport::Meter::Builder out) {
  out.setUsed(meter.used);
  out.setSoft(meter.soft);
  out.setHard(meter.hard);
  out.setGraceEndsNs(meter.graceEndsNs);
}

// The figures of one resource for statfs(2).
struct DfFigures {
  uint64_t used, free;

  // As on XFS, a soft limit is shown in preference to the hard one.
  void limitTo(const QuotaMeter& meter) {
    const uint64_t limit = meter.soft != 0 ? meter.soft : meter.hard;
    if (limit == 0) return;
    used = meter.used;
    free = std::min(free, limit - std::min(limit, used));
  }
};

}  // namespace

QuotaService::QuotaService(Env& env, StateMachine& state, Proposer& proposer, Leases& leases)
    : env_(env),
      state_(state),
      proposer_(proposer),
      leases_(leases),
      reservations_(env.reactor, state, leases) {
  // The file's writer learns of the quota with its next write lease.
  state_.quotas().onCovered = [this](InodeId file) { leases_.recallWriter(file); };
}

QuotaService::~QuotaService() {
  state_.quotas().onCovered = {};
}

Task<void> QuotaService::run(Event& stopped) {
  constexpr Duration kIdle = 250ms, kLongestStep = 50ms;
  for (Duration pause = kIdle; !co_await stopped.waitFor(pause);) {
    reservations_.sweep();
    pause = kIdle;
    if (state_.quotas().queue().empty()) continue;
    const TimePoint start = env_.reactor.now();
    Draft draft;
    draft.mutation().setQuotaRecount();
    if (!co_await proposer_.propose(std::move(draft))) co_return;  // the log is closed
    pause = std::min(env_.reactor.now() - start, kLongestStep);    // clients get half of the time
  }
}

InodeId QuotaService::quotaInside(uint64_t ino) {
  auto inode = state_.inode(liveOf(InodeId(ino)));
  return inode ? state_.quotas().inside(*inode) : InodeId();
}

// The files and trees that the mutation would bring under a quota. Lookups that fail are left for
// the state machine to report.
std::vector<Inode> QuotaService::entering(schema::Mutation::Reader m) {
  std::vector<Inode> out;
  auto add = [&out](const Result<Inode>& inode, InodeId quota) {
    if (inode && quota && inode->quota != quota) out.push_back(*inode);
  };
  if (m.isQuotaSet()) {
    const InodeId dir(m.getQuotaSet().getDir());
    add(state_.inode(dir), dir);
  }
  if (state_.quotas().all().empty()) return out;
  if (m.isLink())
    add(state_.inode(InodeId(m.getLink().getIno())), quotaInside(m.getLink().getParent()));
  if (m.isRename() && m.getRename().getParent() != m.getRename().getNewParent()) {
    const auto r = m.getRename();
    add(state_.lookup(InodeId(r.getParent()), nameOf(r.getName())), quotaInside(r.getNewParent()));
    if ((r.getFlags() & RENAME_EXCHANGE) != 0)
      add(state_.lookup(InodeId(r.getNewParent()), nameOf(r.getNewName())),
          quotaInside(r.getParent()));
  }
  return out;
}

Task<Result<void>> QuotaService::prepare(schema::Mutation::Reader mutation, Caller& caller) {
  for (const Inode& top : entering(mutation)) {
    Leases::Freeze writers(leases_, caller, [&](InodeId file) {
      if (!top.isDirectory()) return file == top.ino;
      // A file with several names could be anywhere. Do not wait for the writers of all of them.
      const auto inode = state_.inode(file);
      return inode && inode->parent && state_.maybeBelow(file, top.ino).value_or(false);
    });
    CO_TRY(co_await writers.flush());
  }
  co_return Result<void>{};
}

Result<OutMessage> QuotaService::list(schema::QuotaList::Reader request) {
  constexpr size_t kEntryBytes = 128;
  const QuotaTable& table = state_.quotas();
  const auto around = table.chain(quotaInside(request.getIno()));
  PathFinder paths(state_);
  std::vector<std::pair<const Quota*, std::string>> page;
  size_t bytes = 0;
  auto next = table.all().upper_bound(InodeId(request.getAfter()));
  for (; next != table.all().end() && bytes < kMaxReplyBytes; ++next) {
    const Quota* quota = &next->second;
    if (quota->removed || (request.getIno() != 0 && std::ranges::count(around, quota) == 0))
      continue;
    auto path = paths.of(quota->dir);
    TRY(path);
    if (path->size() > kMaxPathBytes) path->replace(0, path->size() - kMaxPathBytes, "...");
    bytes += kEntryBytes + path->size();
    page.emplace_back(quota, std::move(*path));
  }
  OutMessage out;
  auto report = out.body<schema::MdsReply>().initQuotas();
  report.setMore(next != table.all().end());
  report.setCounting(!table.queue().empty());
  report.setClockNs(env_.reactor.wallNow());
  auto entries = report.initEntries(static_cast<uint32_t>(page.size()));
  for (uint32_t i = 0; i < entries.size(); ++i) {
    const auto& [quota, path] = page[i];
    entries[i].setDir(quota->dir.value);
    entries[i].setPath(kj::arrayPtr(path.data(), path.size()).asBytes());
    entries[i].setGraceSec(quota->graceSec);
    writeMeter(quota->bytes, entries[i].initBytes());
    writeMeter(quota->inodes, entries[i].initInodes());
  }
  return out;
}

void QuotaService::limit(InodeId ino, schema::StatfsReply::Builder reply) {
  DfFigures bytes{reply.getBytesTotal() - reply.getBytesFree(), reply.getBytesFree()};
  DfFigures inodes{reply.getInodes(), reply.getInodesFree()};
  const auto chain = state_.quotas().chain(quotaInside(ino.value));
  for (auto quota = chain.rbegin(); quota != chain.rend(); ++quota) {
    bytes.limitTo((*quota)->bytes);
    inodes.limitTo((*quota)->inodes);
  }
  reply.setBytesTotal(bytes.used + bytes.free);
  reply.setBytesFree(bytes.free);
  reply.setInodes(inodes.used);
  reply.setInodesFree(inodes.free);
}

size_t QuotaService::exceeded() const {
  auto over = [](const QuotaMeter& m) {
    return m.graceEndsNs != 0 || (m.hard != 0 && m.used >= m.hard);
  };
  return static_cast<size_t>(std::ranges::count_if(state_.quotas().all(), [&](const auto& entry) {
    return over(entry.second.bytes) || over(entry.second.inodes);
  }));
}

}  // namespace cairn::mds

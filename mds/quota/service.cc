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
  out.setUsed(saturated(meter.used));
  out.setSoft(meter.soft);
  out.setHard(meter.hard);
  out.setGraceEndsNs(meter.graceEndsNs);
}

void writeAccount(const QuotaAccount& account, schema::QuotaReport::Entry::Builder out) {
  out.setGraceSec(account.graceSec);
  writeMeter(account.bytes, out.initBytes());
  writeMeter(account.inodes, out.initInodes());
}

size_t countExceeded(const auto& quotas) {
  return static_cast<size_t>(
      std::ranges::count_if(quotas, [](const auto& entry) { return entry.second.exceeded(); }));
}

// The figures of one resource for statfs(2).
struct DfFigures {
  uint64_t used, free;

  // As on XFS, a soft limit is shown in preference to the hard one.
  void limitTo(const QuotaMeter& meter) {
    const uint64_t limit = meter.soft != 0 ? meter.soft : meter.hard;
    if (limit == 0) return;
    used = saturated(meter.used);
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
  leases_.addQuotas = [&state](const Inode& inode, schema::Attr::Builder attr) {
    if (!state.owners().active() && !state.quotas().scopeInside(inode)) return;
    attr.setOwnerQuotas(true);
    ownersOf(inode).each([&](OwnerQuotaId id) {
      if (state.owners().limitsBytes(id)) attr.setUnderQuota(true);
    });
  };
}

QuotaService::~QuotaService() {
  state_.quotas().onCovered = {};
  leases_.addQuotas = {};
}

Task<void> QuotaService::run(Event& stopped) {
  constexpr Duration kIdle = 250ms, kLongestStep = 50ms;
  for (Duration pause = kIdle; !co_await stopped.waitFor(pause);) {
    reservations_.sweep();
    pause = kIdle;
    if (state_.quotas().queue().empty() && state_.owners().uncounted().empty()) continue;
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

InodeId QuotaService::scopeInside(uint64_t ino) {
  auto inode = state_.inode(liveOf(InodeId(ino)));
  return inode ? state_.quotas().scopeInside(*inode) : InodeId();
}

// The files and trees that the mutation would bring under a quota. Lookups that fail are left for
// the state machine to report.
std::vector<Inode> QuotaService::entering(schema::Mutation::Reader m) {
  std::vector<Inode> out;
  auto add = [&out](const Result<Inode>& inode, InodeId quota) {
    if (inode && quota && inode->quota != quota) out.push_back(*inode);
  };
  if (m.isQuotaSet() && m.getQuotaSet().getDir() != 0) {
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

// The owners that would receive a file, if their buffered writes may decide whether it fits.
std::vector<OwnerQuotaId> QuotaService::tightReceivers(schema::MdsRequest::Reader request) {
  if (state_.owners().all().empty() || !request.getMutate().isSetattr()) return {};
  const auto change = request.getMutate().getSetattr();
  // A change of the size runs under the write lease, so it must not wait for other clients.
  if (change.getSetSize() || !isLimitedChown(change, request.getCaller())) return {};
  const auto file = state_.inode(InodeId(change.getIno()));
  if (!file || !file->isRegular()) return {};
  Inode given = *file;
  if (change.getSetUid()) given.uid = change.getUid();
  if (change.getSetGid()) given.gid = change.getGid();
  const QuotaCount atMost = Charge::of(*file).bytes + reservations_.growth();
  std::vector<OwnerQuotaId> out;
  ownersOf(given).each([&](OwnerQuotaId id) {
    const bool receives = std::ranges::count(ownersOf(*file).owners, id.owner) == 0;
    if (receives && state_.owners().of(id).bytes.left(env_.reactor.wallNow()) < atMost)
      out.push_back(id);
  });
  return out;
}

// A default stands for all files.
Task<Result<void>> QuotaService::flushFilesOf(OwnerQuotaId id, Caller& caller) {
  Leases::Freeze writers(leases_, caller, [&](InodeId file) {
    if (id.owner.isDefault()) return true;
    const auto inode = state_.inode(file);
    return inode && (!id.scope || inode->scope == id.scope) &&
           std::ranges::count(ownersOf(*inode).owners, id.owner) != 0;
  });
  co_return co_await writers.flush();
}

Task<Result<void>> QuotaService::announce(schema::Mutation::Reader m, Caller& caller) {
  // The writers in a scope always reserve, because the scope has a quota.
  const auto inWhole = [](auto change) -> std::optional<QuotaOwner> {
    if (!change.hasOwner() || change.getDir() != 0) return std::nullopt;
    return QuotaOwner::read(change.getOwner());
  };
  // A removal can tighten the limits too, because the default applies again.
  const auto owner = m.isQuotaSet() ? inWhole(m.getQuotaSet()) : inWhole(m.getQuotaRemove());
  if (!owner || !state_.owners().active()) co_return Result<void>{};
  CO_TRY(co_await flushFilesOf(announced_ ? *owner : owner->defaults(), caller));
  announced_ = true;
  co_return Result<void>{};
}

Task<Result<void>> QuotaService::prepare(schema::MdsRequest::Reader request, Caller& caller) {
  if (!state_.owners().active()) announced_ = false;
  for (OwnerQuotaId id : tightReceivers(request)) CO_TRY(co_await flushFilesOf(id, caller));
  for (const Inode& top : entering(request.getMutate())) {
    Leases::Freeze writers(leases_, caller, [&](InodeId file) {
      if (!top.isDirectory()) return file == top.ino;
      // Files with an unknown parent could be anywhere. Do not wait for all their writers.
      const auto inode = state_.inode(file);
      return inode && inode->knowsAllParents() && state_.maybeBelow(file, top.ino).value_or(false);
    });
    CO_TRY(co_await writers.flush());
  }
  co_return Result<void>{};
}

Result<OutMessage> QuotaService::list(schema::QuotaList::Reader request) {
  constexpr size_t kEntryBytes = 136;
  const QuotaTable& table = state_.quotas();
  const auto around = table.chain(quotaInside(request.getIno()));
  const InodeId scope = scopeInside(request.getIno());
  const auto wanted = [&, ino = InodeId(request.getIno())](const Quota& quota) {
    if (request.getScopes()) return quota.isScope && (!ino || quota.dir == scope);
    if (!ino || quota.dir == ino) return true;
    if (!request.getSubdirs()) return std::ranges::count(around, &quota) != 0;
    if (quota.outer != (around.empty() ? InodeId() : around.front()->dir)) return false;
    const auto dir = state_.inode(quota.dir);
    return dir && dir->parent == ino;
  };
  PathFinder paths(state_);
  std::vector<std::pair<const Quota*, std::string>> page;
  size_t bytes = 0;
  auto next = table.all().upper_bound(InodeId(request.getAfter()));
  for (; next != table.all().end() && bytes < kMaxReplyBytes; ++next) {
    const Quota* quota = &next->second;
    if (quota->removed || !wanted(*quota)) continue;
    auto path = paths.shown(quota->dir);
    TRY(path);
    bytes += kEntryBytes * (quota->subdirs ? 2 : 1) + path->size();
    page.emplace_back(quota, std::move(*path));
  }
  OutMessage out;
  auto report = out.body<schema::MdsReply>().initQuotas();
  report.setMore(next != table.all().end());
  report.setCounting(!table.queue().empty());
  report.setKnowsSubdirs(true);
  report.setKnowsScopes(true);
  report.setOwnerQuotas(state_.owners().active());
  report.setClockNs(env_.reactor.wallNow());
  auto entries = report.initEntries(static_cast<uint32_t>(page.size()));
  for (uint32_t i = 0; i < entries.size(); ++i) {
    const auto& [quota, path] = page[i];
    entries[i].setDir(quota->dir.value);
    entries[i].setPath(kj::arrayPtr(path.data(), path.size()).asBytes());
    writeAccount(*quota, entries[i]);
    entries[i].setOwnLimits(quota->ownLimits);
    entries[i].setScope(quota->isScope);
    entries[i].setUnlinkedBytes(saturated(quota->unlinkedBytes));
    if (quota->subdirs) writeAccount(*quota->subdirs, entries[i].initSubdirs());
  }
  return out;
}

OutMessage QuotaService::list(schema::OwnerQuotaList::Reader request) {
  constexpr size_t kOwnersListed = 1024;
  const OwnerTable& table = state_.owners();
  OutMessage out;
  auto report = out.body<schema::MdsReply>().initQuotas();
  const bool inWhole = request.getIno() == 0;
  const InodeId scope = inWhole ? InodeId() : scopeInside(request.getIno());
  report.setKnowsScopes(true);
  report.setOwnerQuotas(inWhole ? table.active() : static_cast<bool>(scope));
  report.setCounting(inWhole ? !table.uncounted().empty() : !state_.quotas().queue().empty());
  report.setClockNs(env_.reactor.wallNow());
  if (!report.getOwnerQuotas()) return out;
  std::vector<OwnerQuota> page;
  if (request.hasOnly()) {
    page.push_back(table.of({QuotaOwner::read(request.getOnly()), scope}));
  } else {
    auto [next, end] = inScope(table.all(), scope);
    if (request.hasAfter())
      next = table.all().upper_bound({QuotaOwner::read(request.getAfter()), scope});
    for (; next != end && page.size() < kOwnersListed; ++next) page.push_back(next->second);
    report.setMore(next != end);
  }
  auto entries = report.initEntries(static_cast<uint32_t>(page.size()));
  for (uint32_t i = 0; i < entries.size(); ++i) {
    entries[i].setDir(scope.value);
    page[i].id.owner.write(entries[i].initOwner());
    entries[i].setOwnLimits(page[i].ownLimits);
    writeAccount(page[i], entries[i]);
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
  return countExceeded(state_.quotas().all());
}

size_t QuotaService::exceededOwners() const {
  return countExceeded(state_.owners().all());
}

std::vector<HistoryEvent> QuotaService::alerts() const {
  std::vector<HistoryEvent> all;
  if (const size_t n = exceeded(); n != 0)
    all.push_back({"quota-exceeded", "directories",
                   std::to_string(n) + (n == 1 ? " quota is" : " quotas are") +
                       " at or over a limit; see: cairn quota ls"});
  if (const size_t n = exceededOwners(); n != 0)
    all.push_back({"quota-exceeded", "owners",
                   std::to_string(n) + (n == 1 ? " user or group is" : " users or groups are") +
                       " at or over a limit; see: cairn quota ls --users --groups"});
  return all;
}

}  // namespace cairn::mds

#include "tools/tierd/recovery_points.h"

#include <algorithm>
#include <string>

#include "common/logging/log.h"

namespace cairn::tiering {
namespace {

// How long a request waits for further copies to share it.
constexpr Duration kLongestGathering = 10s;
// A point takes between milliseconds and minutes, so the time between two polls grows.
constexpr Duration kFirstPoll = 10ms, kSlowestPoll = 500ms;

}  // namespace

struct RecoveryPoints::Request {
  explicit Request(Reactor& reactor) : due(reactor), ended(reactor) {}
  Event due, ended;
  Result<void> outcome = fail(Errc::kCanceled);
};

Task<Result<RecoveryPoints::Holders>> RecoveryPoints::holdersOf(PoolId id,
                                                                std::span<const ChunkCopy> copies) {
  const Pool* pool = link_.map().pool(id);
  if (pool == nullptr) co_return fail(Errc::kUnavailable, "the target pool is not in the map");
  Holders holders{{}, id, {}};
  for (const ChunkCopy& copy : copies) {
    const PgIndex pg = pool->pgOf(copy.target().id);
    holders.epochs[pg] = pool->pgs[pg.value].epoch;
    for (OsdId member : pool->pgs[pg.value].osds) {
      const OsdEntry* osd = link_.map().osd(member);
      if (osd != nullptr && osd->deviceClass == schema::DeviceClass::CLOUD)
        holders.inBuckets.insert({member, osd->incarnation});
    }
  }
  for (OsdRun osd : holders.inBuckets) {
    uint64_t record = 0;
    if (failing_.contains(osd.id)) CO_TRY(co_await ask(osd, record));
  }
  co_return holders;
}

RecoveryPoints::Requests RecoveryPoints::request(const Holders& holders) {
  Requests requests;
  for (OsdRun osd : holders.inBuckets) {
    std::shared_ptr<Request>& shared = unsent_[osd];
    if (!shared) {
      shared = std::make_shared<Request>(link_.env().reactor);
      tasks_.spawn(serve(osd, shared));
    }
    requests.push_back(shared);
  }
  return requests;
}

void RecoveryPoints::sendNow() {
  for (const auto& [osd, request] : unsent_) request->due.set();
}

Task<Result<void>> RecoveryPoints::wait(Holders holders, Requests requests, ChunkCopy::Step step) {
  for (const auto& request : requests) {
    do {
      CO_TRY(co_await step());
    } while (!co_await request->ended.waitFor(1s));
    // CO_TRY would move the error away from the other waiters.
    if (!request->outcome) co_return request->outcome;
  }
  // A member that has joined meanwhile has no point with the copies.
  for (const auto& [pg, epoch] : holders.epochs)
    if (const auto group = link_.map().group(holders.pool, pg); !group || (*group)->epoch != epoch)
      co_return fail(Errc::kUnavailable, "the OSDs of the target pool changed during the copy");
  co_return Result<void>{};
}

Task<void> RecoveryPoints::join() {
  sendNow();
  co_await tasks_.join();
}

Task<void> RecoveryPoints::serve(OsdRun osd, std::shared_ptr<Request> request) {
  co_await request->due.waitFor(kLongestGathering);
  unsent_.erase(osd);
  uint64_t record = 0;
  // The other owners of the request are the copies that still wait for it.
  for (Duration pause = kFirstPoll; request.use_count() > 1 && !stop_.isSet();
       pause = std::min(pause * 5 / 4, kSlowestPoll)) {
    const auto pending = co_await ask(osd, record);
    if (!pending) {
      request->outcome = fail(pending.error());
      break;
    }
    if (!*pending) {
      request->outcome = co_await link_.refresh(0s);  // wait() needs the current epochs
      break;
    }
    co_await stop_.waitFor(pause);
  }
  request->ended.set();
}

Task<Result<bool>> RecoveryPoints::ask(OsdRun osd, uint64_t& record) {
  const std::string name = "osd." + std::to_string(osd.id.value);
  const OsdEntry* entry = link_.map().osd(osd.id);
  if (entry == nullptr) co_return fail(Errc::kUnavailable, name + " was removed");
  OutMessage message;
  auto args = message.body<schema::OsdRequest>().initPoint();
  args.setIncarnation(osd.incarnation);
  args.setRecord(record);
  auto reply = co_await link_.askOsd(entry->addr, std::move(message));
  failing_.erase(osd.id);
  if (reply) {
    const auto point = reply->body<schema::OsdReply>().getPoint();
    record = point.getRecord();
    co_return point.getPending();
  }
  const Error& error = reply.error();
  if (error.code == Errc::kCanceled) co_return fail(error);
  if (error.code == Errc::kNotSupported) {
    if (tooOld_.insert(osd.id).second)
      link_.env().log.warning("moves cannot wait for the recovery points of an OSD: update it",
                              {{"osd", osd.id.value}});
    co_return false;
  }
  failing_.insert(osd.id);
  co_return fail(Errc::kUnavailable,
                 "moves wait for a recovery point of " + name + ": " + error.message);
}

}  // namespace cairn::tiering

#include "tools/nbd/owner.h"

#include <algorithm>
#include <fstream>

#include "common/base/text.h"
#include "common/cluster/mds_clients.h"
#include "common/schema/mds.capnp.h"

namespace cairn::nbd {

namespace {

using client::LockRequest;
using client::LockWait;

constexpr Duration kAskEvery = 100ms, kNameOwnerWithin = 5s;
constexpr uint64_t kLoopNumbers = 1 << 20, kBootTags = uint64_t{1} << 32;

struct Holder {
  std::string host, mount;
  uint32_t pid = 0;
};

// The clients whose file locks block a request.
Task<std::vector<Holder>> holdersOf(Env& env, const std::vector<Endpoint>& mds, InodeId ino) {
  std::vector<Holder> holders;
  if (mds.empty()) co_return holders;
  MdsClients clients(env, mds, {});
  const auto question = [ino] {
    OutMessage message;
    message.body<schema::MdsRequest>().setBlockers(ino.value);
    return message;
  };
  auto reply = co_await clients.callAny(question, kNameOwnerWithin);
  co_await clients.close();
  if (!reply) co_return holders;
  for (auto b : reply->body<schema::MdsReply>().getBlockers())
    if (b.getLock()) holders.push_back({b.getHost().cStr(), b.getMount().cStr(), b.getPid()});
  co_return holders;
}

// `device` belongs to one of the holders, or is empty.
std::string refusal(const std::vector<Holder>& holders, const std::string& device) {
  const auto exports = [](const Holder& h) { return h.mount.starts_with("nbd:"); };
  std::string names;
  if (!device.empty() && std::ranges::none_of(holders, exports)) {
    for (const Holder& h : holders) names += (names.empty() ? "on host " : " and host ") + h.host;
    return std::string(kMapped) + (holders.size() > 1 ? "" : "as " + device + " ") +
           (names.empty() ? "on some host" : names) + "; unmap it there first";
  }
  for (const Holder& h : holders)
    names += (names.empty() ? "host " : " and host ") + h.host + ", process " +
             std::to_string(h.pid) + " (" + h.mount + ")";
  return "attached by " + (names.empty() ? "another process" : names) + "; detach it there first";
}

struct Waiting {
  explicit Waiting(Reactor& reactor) : wait(std::make_shared<LockWait>(reactor)), over(reactor) {}
  std::shared_ptr<LockWait> wait;
  Result<void> outcome;
  Event over;
};

Task<void> waitFor(client::Filesystem& fs, std::shared_ptr<client::Handle> handle, LockRequest what,
                   Waiting& waiting) {
  waiting.outcome = co_await fs.lock(std::move(handle), what, waiting.wait);
  waiting.over.set();
}

}  // namespace

uint64_t mappingEnd(unsigned loopNumber) {
  uint32_t tag = 0;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> std::hex >> tag;
  return kMappingEnd + tag * kLoopNumbers + loopNumber;
}

std::string mappedDevice(uint64_t start, uint64_t end) {
  if (start != 0 || end < kMappingEnd || end >= kMappingEnd + kBootTags * kLoopNumbers) return "";
  return "/dev/loop" + std::to_string(end % kLoopNumbers);
}

bool isMappedHere(uint64_t end) {
  return end - end % kLoopNumbers == mappingEnd(0);
}

// The MDS reports a lock's holder only while a request waits for it. After a refusal, a blocking
// request therefore stays pending until the owner is known.
Task<Result<void>> own(Env& env, client::Filesystem& fs, const std::vector<Endpoint>& mds,
                       InodeId ino, std::shared_ptr<client::Handle> handle, bool shared) {
  LockRequest what;
  what.owner = kLockOwner;
  what.piece.type = shared ? LockType::kRead : LockType::kWrite;
  if (shared) what.piece.end = 0;
  auto locked = co_await fs.lock(handle, what, nullptr);
  if (locked || locked.error().code != Errc::kWouldBlock) co_return locked;
  Waiting waiting(env.reactor);
  TaskScope scope(env.reactor);
  scope.spawn(waitFor(fs, handle, what, waiting));
  const TimePoint until = env.reactor.now() + kNameOwnerWithin;
  std::vector<Holder> holders;
  while (holders.empty() && env.reactor.now() < until) {
    if (co_await waiting.over.waitFor(kAskEvery)) break;
    holders = co_await holdersOf(env, mds, ino);
  }
  waiting.wait->interrupt();
  co_await scope.join();
  if (waiting.outcome) co_return Result<void>{};
  if (waiting.outcome.error().code != Errc::kInterrupted) co_return waiting.outcome;
  const auto held = co_await fs.testLock(handle, what);
  co_return fail(Errc::kBusy, refusal(holders, held ? mappedDevice(held->start, held->end) : ""));
}

std::unexpected<Error> failFor(const std::string& name, const Error& error) {
  return fail(error.code,
              quotedName(name) + ": " + (error.message.empty() ? error.text() : error.message));
}

}  // namespace cairn::nbd

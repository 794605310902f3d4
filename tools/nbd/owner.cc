#include "tools/nbd/owner.h"

#include "common/base/text.h"
#include "common/cluster/mds_clients.h"
#include "common/schema/mds.capnp.h"

namespace cairn::nbd {

namespace {

using client::LockRequest;
using client::LockWait;

constexpr Duration kAskEvery = 100ms, kNameOwnerWithin = 5s;

// Describes the client whose file lock blocks a request: "host H, process P (MOUNT)", or empty.
Task<std::string> ownerOf(Env& env, const std::vector<Endpoint>& mds, InodeId ino) {
  std::string owner;
  if (mds.empty()) co_return owner;
  MdsClients clients(env, mds, {});
  const auto question = [ino] {
    OutMessage message;
    message.body<schema::MdsRequest>().setBlockers(ino.value);
    return message;
  };
  auto reply = co_await clients.callAny(question, kNameOwnerWithin);
  co_await clients.close();
  if (!reply) co_return owner;
  for (auto b : reply->body<schema::MdsReply>().getBlockers())
    if (b.getLock())
      owner = "host " + std::string(b.getHost().cStr()) + ", process " +
              std::to_string(b.getPid()) + " (" + b.getMount().cStr() + ")";
  co_return owner;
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
  std::string owner;
  while (owner.empty() && env.reactor.now() < until && !co_await waiting.over.waitFor(kAskEvery))
    owner = co_await ownerOf(env, mds, ino);
  waiting.wait->interrupt();
  co_await scope.join();
  if (waiting.outcome) co_return Result<void>{};
  if (waiting.outcome.error().code != Errc::kInterrupted) co_return waiting.outcome;
  co_return fail(Errc::kBusy, "attached by " + (owner.empty() ? "another process" : owner) +
                                  "; detach it there first");
}

std::unexpected<Error> failFor(const std::string& name, const Error& error) {
  return fail(error.code,
              quotedName(name) + ": " + (error.message.empty() ? error.text() : error.message));
}

}  // namespace cairn::nbd

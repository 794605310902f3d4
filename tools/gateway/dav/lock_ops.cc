// LOCK and UNLOCK.
#include <algorithm>

#include "tools/gateway/dav/call.h"

namespace cairn::dav {

namespace {

constexpr uint64_t kLongestLockSeconds = 3600;
constexpr size_t kLongestOwner = 1024;

TimePoint endOfLock(const Call& call) {
  constexpr std::string_view kUnit = "second-";
  const std::string first = gateway::split(gateway::lowerCase(call.header("timeout")), ',')[0];
  uint64_t seconds = kLongestLockSeconds;
  if (first.starts_with(kUnit))
    seconds = gateway::wholeNumber(first.substr(kUnit.size())).value_or(seconds);
  return call.env.reactor.now() +
         std::chrono::seconds(std::clamp<uint64_t>(seconds, 1, kLongestLockSeconds));
}

// A random UUID (RFC 9562, section 5.4).
std::string newToken() {
  const std::string hex = randomHex(30);
  return "opaquelocktoken:" + hex.substr(0, 8) + '-' + hex.substr(8, 4) + "-4" + hex.substr(12, 3) +
         "-8" + hex.substr(15, 3) + '-' + hex.substr(18);
}

Outcome<Lock> requestedLock(const Call& call, const Resource& target) {
  auto info = parseXml(call.body, "lockinfo");
  TRY(info);
  const Node *scope = info->child("lockscope"), *type = info->child("locktype");
  if (!scope || !type || !type->child("write"))
    return refuse(400, "lockinfo needs a lockscope and the locktype write");
  Lock lock{call.path, newToken(), call.tree.user.name};
  lock.deep = call.depth() == Depth::kInfinity;
  if (!lock.deep && call.depth() != Depth::kZero)
    return refuse(400, "the header Depth must be 0 or infinity");
  if (const Node* owner = info->child("owner")) lock.owner = owner->xml();
  if (lock.owner.size() > kLongestOwner) return refuse(400, "a lock's owner has at most 1 KiB");
  lock.shared = scope->child("shared") != nullptr;
  lock.directory = target.isDirectory();
  lock.ends = endOfLock(call);
  return lock;
}

Reply lockReply(const Call& call, int status, const Lock& lock) {
  Reply reply = xmlReply(status, document("prop", tag("lockdiscovery", call.locks.describe(lock))));
  if (!call.body.empty()) reply.fields.push_back({"Lock-Token", '<' + lock.token + '>'});
  return reply;
}

Outcome<Reply> refreshLock(Call& call) {
  for (Lock* lock : call.locks.covering(call.path)) {
    if (lock->user != call.tree.user.name || !call.conditions.submits(lock->token)) continue;
    lock->ends = endOfLock(call);
    return lockReply(call, 200, *lock);
  }
  return refuse(412, "the header If names none of your locks on this path; take a new lock");
}

Outcome<Reply> releaseLock(Call& call, std::string_view token) {
  const share::User& user = call.tree.user;
  for (const Lock* lock : call.locks.covering(call.path)) {
    if (lock->token != token) continue;
    if (lock->user != user.name && user.caller.uid != 0)
      return refuse(403, "only " + lock->user + " or root may release this lock");
    call.locks.remove(*lock);
    return Reply{204};
  }
  return refuse(409, "the path has no lock with this token", tag("lock-token-matches-request-uri"));
}

}  // namespace

Task<Outcome<Reply>> lockResource(Call& call) {
  const auto claim = co_await call.claims.take({call.path});
  auto target = co_await call.target();
  CO_TRY(target);
  CO_TRY(co_await (target->attr ? call.tree.mayWrite(*target) : call.mayWrite(*target)));
  if (call.body.empty()) co_return refreshLock(call);
  auto lock = requestedLock(call, *target);
  CO_TRY(lock);
  CO_TRY(call.locks.add(*lock));
  if (target->attr) co_return lockReply(call, 200, *lock);
  // RFC 4918, section 7.3: locking a new name makes an empty file.
  auto made = co_await call.tree.fs.mknod(target->parent->ino, target->name(), S_IFREG | 0666, 0,
                                          call.tree.maker());
  if (!made) (void)releaseLock(call, lock->token);
  CO_TRY(made);
  co_return lockReply(call, 201, *lock);
}

Task<Outcome<Reply>> unlockResource(Call& call) {
  std::string token(call.header("lock-token"));
  std::erase_if(token, [](char c) { return c == '<' || c == '>'; });
  if (token.empty()) co_return refuse(400, "the header Lock-Token is missing");
  co_return releaseLock(call, token);
}

}  // namespace cairn::dav

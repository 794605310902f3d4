#include "client/core/change_queue.h"

#include <capnp/message.h>

#include <algorithm>

#include "client/core/decode.h"
#include "client/core/mds_codec.h"
#include "client/core/request_inodes.h"
#include "common/base/batch_limits.h"
#include "common/logging/log.h"

namespace cairn::client {

namespace {
// How long a change waits for others to join its batch, unless a caller needs it sooner.
constexpr Duration kGatherTime = 5ms;
constexpr size_t kMaxQueued = 4 * kMaxBatchChanges;
constexpr Duration kOldestQueued = 1s;
constexpr size_t kMaxTargetBytes = 128 * kKiB;  // of all symlinks in one batch
}  // namespace

ChangeQueue::ChangeQueue(Env& env, Event& stop, Session& session, Losses& losses, Hooks hooks)
    : env_(env),
      stop_(stop),
      session_(session),
      losses_(losses),
      hooks_(std::move(hooks)),
      due_(env.reactor),
      shrunk_(env.reactor) {}

bool ChangeQueue::hasRoom() const {
  return queue_.empty() ||
         (queue_.size() < kMaxQueued && env_.reactor.now() - queue_.front().at < kOldestQueued);
}

Task<void> ChangeQueue::room() {
  while (!hasRoom() && !stop_.isSet()) co_await shrunk_.wait();
}

void ChangeQueue::push(Change change, const std::vector<ServerAttr>& after) {
  Queued& queued = queue_.emplace_back(Queued{std::move(change), {}, env_.reactor.now()});
  for (const ServerAttr& attr : after) {
    queued.inodes.push_back(attr.ino);
    Affected& affected = inodes_[attr.ino];
    affected.attr = attr;
    affected.last = last();
    if (attr.ino == queued.change.created) affected.creation = last();
  }
  for (const Name& n : queued.change.names) inodes_.at(n.dir).names[n.name] = last();
  if (queue_.size() == 1 || queue_.size() == kMaxBatchChanges) due_.set();
}

void ChangeQueue::popFront() {
  const uint64_t number = ++ended_;
  for (const Name& n : queue_.front().change.names)
    if (auto& names = inodes_.at(n.dir).names; names.at(n.name) == number) names.erase(n.name);
  for (InodeId ino : queue_.front().inodes)
    if (lastOf(ino) == number) inodes_.erase(ino);
  queue_.pop_front();
}

bool ChangeQueue::affects(InodeId dir, const std::string& name) const {
  const auto found = inodes_.find(dir);
  if (found == inodes_.end()) return false;
  const Affected& a = found->second;
  return a.creation > ended_ || a.attr.nlink == 0 || a.names.contains(name);
}

uint64_t ChangeQueue::lastOf(InodeId ino) const {
  const auto found = inodes_.find(ino);
  return found == inodes_.end() ? 0 : found->second.last;
}

void ChangeQueue::overlay(ServerAttr& attr) const {
  const auto found = inodes_.find(attr.ino);
  if (found == inodes_.end()) return;
  const Attr& ours = found->second.attr;
  attr.mode = ours.mode;
  attr.nlink = ours.nlink;
  attr.uid = ours.uid;
  attr.gid = ours.gid;
  attr.atimeNs = ours.atimeNs;
  attr.mtimeNs = ours.mtimeNs;
  attr.ctimeNs = ours.ctimeNs;
  if (S_ISDIR(ours.mode)) attr.size = ours.size;
}

// ---- Waiting ----

Task<Result<void>> ChangeQueue::flushThrough(uint64_t number) {
  if (number <= ended_) co_return losses_.changesIntact();
  awaited_ = std::max(awaited_, number);
  due_.set();
  while (ended_ < number && !stop_.isSet()) co_await shrunk_.wait();
  if (ended_ < number) co_return fail(Errc::kCanceled, "the mount has ended");
  co_return losses_.changesIntact();
}

Task<void> ChangeQueue::admit(const Session::Fill& request) {
  if (queue_.empty()) co_return;
  constexpr unsigned kUsualWords = 128;
  capnp::MallocMessageBuilder scratch(kUsualWords);
  const auto built = scratch.initRoot<schema::MdsRequest>();
  request(built);
  uint64_t number = last();
  if (const auto inodes = inodesNeededBy(built)) {
    number = 0;
    for (InodeId ino : *inodes) number = std::max(number, lastOf(ino));
  }
  (void)co_await flushThrough(number);  // after a loss, the session refuses the request
}

void ChangeQueue::sessionLost() {
  if (queue_.empty()) return;
  losses_.addChanges(queue_.size());
  ended_ = last();
  queue_.clear();
  inodes_.clear();
  shrunk_.fire();
}

// ---- Sending ----

Task<void> ChangeQueue::run() {
  while (!stop_.isSet()) {
    due_.reset();
    if (queue_.empty()) {
      co_await due_.wait();
      continue;
    }
    const Duration left = queue_.front().at + kGatherTime - env_.reactor.now();
    if (left > 0s && awaited_ <= ended_ && queue_.size() < kMaxBatchChanges) {
      co_await due_.waitFor(left);
      continue;
    }
    const SessionId session = session_.id();
    const auto sent = co_await sendBatch(session);
    if (sent || stop_.isSet() || session != session_.id()) continue;
    // The caches show changes that did not happen. Only the end of the session drops them all.
    env_.log.error("the MDS has refused a batch", {{"reason", sent.error().text()}});
    co_await session_.giveUp();
  }
}

Task<Result<void>> ChangeQueue::sendBatch(SessionId session) {
  uint32_t count = 0;
  for (size_t bytes = 0;
       count < std::min<size_t>(queue_.size(), kMaxBatchChanges) && bytes < kMaxTargetBytes;
       ++count)
    bytes += queue_[count].change.targetBytes;
  const auto reply = co_await session_.batch(
      [&](schema::MdsRequest::Builder request) {
        auto changes = request.initBatch(count);
        for (uint32_t i = 0; i < count; ++i) {
          changes[i].setSession(session.value);
          queue_[i].change.fill(changes[i]);
        }
      },
      count);
  CO_TRY(reply);
  if (session != session_.id()) co_return fail(Errc::kSessionExpired);
  co_return decode(*reply, [&](const InMessage& m) -> Result<void> {
    const auto body = m.body<schema::MdsReply>();
    if (!body.isBatch()) return fail(Errc::kBadMessage, "unexpected type of reply from the MDS");
    for (uint32_t i = 0; i < count; ++i) popFront();
    shrunk_.fire();
    for (auto entry : body.getBatch().getInodes()) hooks_.stored(readEntry(entry));
    if (body.getBatch().getRevoked()) hooks_.revoked();
    return {};
  });
}

void ChangeQueue::wake() {
  due_.set();
  shrunk_.fire();
}

}  // namespace cairn::client

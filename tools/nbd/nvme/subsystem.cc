#include "tools/nbd/nvme/subsystem.h"

#include <algorithm>
#include <utility>

#include "common/cluster/key_terms.h"
#include "tools/nbd/nvme/queue_pair.h"

namespace cairn::nbd::nvme {

namespace {
constexpr ptrdiff_t kMaxHosts = 16;
constexpr uint16_t kLastControllerId = 0xffef;
constexpr Duration kWatchSizeEvery = 1s;
constexpr uint64_t kZeroStepBytes = kGiB;

Status statusFor(const Error& error, bool reading) {
  switch (error.code) {
    case Errc::kNoSpace:
    case Errc::kQuota:
      return Status::kNoSpace;
    case Errc::kPermission:
    case Errc::kAccess:
    case Errc::kReadOnly:
      return reading ? Status::kReadError : Status::kWriteProtected;
    default:
      return reading ? Status::kReadError : Status::kWriteFault;
  }
}
}  // namespace

Subsystem::Subsystem(Env& env, Volume& volume, const std::string& name, bool readOnly,
                     Access& access)
    : env_(env),
      volume_(volume),
      access_(access),
      disk_{{name, volume.lastKnown()}, readOnly, volume.lastKnown().size},
      ops_{&env.metrics.op("read"), &env.metrics.op("write"), &env.metrics.op("flush"),
           &env.metrics.op("trim"), &env.metrics.op("write_zeroes")},
      news_(env.reactor),
      closed_(env.reactor),
      refusals_(env) {}

Task<void> Subsystem::run() {
  env_.log.info("hosts may connect", {{"nqn", disk_.identity.nqn}});
  while (!co_await closed_.waitFor(kWatchSizeEvery))
    // After a failure, hosts keep the size that they know.
    if (std::ranges::any_of(queues_, &QueuePair::leadsHost)) (void)co_await readSize();
  while (!queues_.empty()) co_await news_.wait();
}

Task<Result<void>> Subsystem::readSize() {
  const auto size = co_await volume_.size();
  CO_TRY(size);
  disk_.sizeBytes = *size;
  co_return {};
}

void Subsystem::close() {
  closed_.set();
  for (QueuePair* queue : queues_) queue->close();
}

Task<void> Subsystem::serve(std::unique_ptr<Stream> stream) {
  if (closed_.isSet()) co_return;
  if (!allowsAddress(access_.from, stream->peer())) {
    refusals_.add(stream->peer(), "", "its address is not in nbd.nvme_networks");
    co_return;
  }
  tls::ServerStream* secured = nullptr;
  if (access_.tls) {
    // An invalid file admits no host: the previous one may have a key that was to be withdrawn.
    if (const auto fresh = access_.tls->refresh(); !fresh) {
      refusals_.add(stream->peer(), "", fresh.error().message);
      co_return;
    }
    auto wrapped = access_.tls->accept(env_.reactor, std::move(stream));
    secured = wrapped.get();
    stream = std::move(wrapped);
  }
  QueuePair queue(*this, *stream, secured);
  const auto at = queues_.insert(queues_.end(), &queue);
  co_await queue.run();
  queues_.erase(at);
  news_.fire();
}

std::shared_ptr<Controller> Subsystem::newController(Controller::Origin origin) {
  do {
    lastId_ = lastId_ % kLastControllerId + 1;
  } while (controller(lastId_));
  origin.id = lastId_;
  return std::make_shared<Controller>(env_, disk_, std::move(origin));
}

std::shared_ptr<Controller> Subsystem::controller(uint16_t id) const {
  for (const QueuePair* queue : queues_)
    if (queue->controller() && queue->controller()->origin().id == id) return queue->controller();
  return nullptr;
}

// Ends the queue that `newcomer` replaces. Then waits for the commands of all ended queues, also
// those of other hosts: a host that takes the disk over must not see it change afterwards.
// Requires: newcomer.trusted(), so that a later queue finds this one too.
Task<Result<void>> Subsystem::admit(QueuePair& newcomer) {
  for (QueuePair* queue : queues_) {
    if (queue->closed() || !newcomer.replaces(*queue)) continue;
    refusals_.add(queue->peer(), queue->controller()->origin().hostNqn,
                  "a new connection with the same name replaces it, from " + newcomer.peer());
    queue->close();
  }
  const auto ended = [](const QueuePair* q) { return q->trusted() && q->closed(); };
  while (!newcomer.closed() && std::ranges::any_of(queues_, ended)) co_await news_.wait();
  if (newcomer.closed()) co_return fail(Errc::kCanceled, "the connection was closed at this end");
  if (!newcomer.leadsHost()) co_return {};
  if (std::ranges::count_if(queues_, &QueuePair::leadsHost) > kMaxHosts)
    co_return fail(Errc::kPermission, "16 hosts are connected");
  CO_TRY(co_await readSize());
  auto reader = co_await volume_.openReader();
  CO_TRY(reader);
  newcomer.controller()->reader = std::move(*reader);
  co_return {};
}

void Subsystem::closeIoQueues(const Controller& controller) {
  for (QueuePair* queue : queues_)
    if (queue->isIoQueueOf(controller)) queue->close();
}

// The admin queue leaves last, because its I/O queues use the reader.
Task<void> Subsystem::retire(QueuePair& admin) {
  Controller& controller = *admin.controller();
  const auto belongs = [&](const QueuePair* q) { return q->isIoQueueOf(controller); };
  while (std::ranges::any_of(queues_, belongs)) co_await news_.wait();
  if (!controller.reader) co_return;
  co_await volume_.closeReader(std::exchange(controller.reader, nullptr));
  env_.log.info("a host has left",
                {{"peer", admin.peer()}, {"client", controller.origin().hostNqn}});
}

Task<Answer> Subsystem::perform(const BlockCommand& command, Buffer data,
                                const Controller& controller, const Link& link) {
  using enum BlockCommand::Kind;
  OpTimer timer(*ops_[std::to_underlying(command.kind)], env_.reactor.clock());
  Answer answer;
  Result<void> done;
  if (command.kind == kRead) {
    const auto [offset, length] = command.ranges.front();
    auto parts = co_await volume_.read(controller.reader, offset, static_cast<uint32_t>(length));
    if (parts)
      answer.data = std::move(*parts);
    else
      done = fail(parts.error());
    ++disk_.reads;
    disk_.readBytes += length;
  } else if (command.kind == kFlush) {
    done = co_await volume_.flush();
  } else {
    done = co_await change(command, std::move(data), link);
  }
  timer.done(done);
  // After a lost session the outcome is unknown. Without a reply, the host sends the command again.
  if (volume_.lost()) close();
  if (done || link.closed()) co_return answer;
  answer.status = statusFor(done.error(), command.kind == kRead);
  if (answer.status == Status::kReadError || answer.status == Status::kWriteFault) {
    ++disk_.failures;
    env_.log.error("a request failed",
                   {{"offset", command.ranges.empty() ? 0 : command.ranges.front().offset},
                    {"reason", done.error().text()}});
  }
  co_return answer;
}

Task<Result<void>> Subsystem::change(const BlockCommand& command, Buffer data, const Link& link) {
  for (const BlockCommand::Range& range : command.ranges) {
    for (uint64_t at = range.offset, end = at + range.length; at < end; at += kZeroStepBytes) {
      const auto length = static_cast<uint32_t>(std::min(end - at, kZeroStepBytes));
      // A host that has lost power stays connected for a while. Its stalled writes that have got
      // this far are still stored before those of a successor.
      const auto order = co_await volume_.order().lock(at, at + length, true);
      if (link.closed()) co_return fail(Errc::kCanceled, "the host has left");
      if (command.kind == BlockCommand::Kind::kWrite) {
        ++disk_.writes;
        disk_.writtenBytes += length;
        co_return co_await volume_.write(at, std::move(data));  // less than one step
      }
      // Also for a trim: the namespace promises zeros, even in a part of a block.
      CO_TRY(co_await volume_.zero(at, length, command.keepSpace));
    }
  }
  co_return {};
}

}  // namespace cairn::nbd::nvme

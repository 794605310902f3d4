#include "tools/nbd/vhost/hypervisor.h"

#include <poll.h>

#include "common/logging/log.h"
#include "common/net/stream_socket.h"

namespace cairn::nbd::vhost {

namespace {
constexpr uint64_t kIndirectDescriptors = bit(28), kEventIndex = bit(29), kModernVirtio = bit(32);
constexpr uint64_t kTransportFeatures =
    kLogWrites | kHasProtocolFeatures | kIndirectDescriptors | kEventIndex | kModernVirtio;
constexpr uint64_t kProtocolFeatures =
    kManyQueues | kSharedLog | kReplyAck | kBackendRequests | kConfig | kInflight;

// The payload of a message about one queue.
template <class T>
Result<T> ofQueue(const Message& message) {
  auto value = message.at<T>();
  if (value && value->index >= kMaxQueues) return fail(Errc::kBadMessage, "there is no such queue");
  return value;
}
}  // namespace

template <class T>
Hypervisor::Reply Hypervisor::replyWith(const T& value, SharedFd fd) {
  const Bytes bytes = bytesOf(value);
  return {{bytes.begin(), bytes.end()}, std::move(fd)};
}

Hypervisor::Hypervisor(Env& env, Stream& stream, Disk& disk)
    : env_(env), reactor_(dynamic_cast<UringReactor&>(env.reactor)), stream_(stream), disk_(disk) {}

void Hypervisor::shutdown() {
  disk_.end();
  stream_.shutdown();
}

Task<void> Hypervisor::run() {
  disk_.onResize = [this] {
    if (backChannel_) (void)sendMessage(backChannel_->fd, kConfigChanged, 0, {});
  };
  TaskScope watch(env_.reactor);
  watch.spawn(awaitHangUp());
  const auto ended = co_await answerAll();
  if (!ended && ended.error().code != Errc::kUnavailable)
    env_.log.warning("a hypervisor was disconnected", {{"reason", ended.error().message}});
  shutdown();
  disk_.onResize = nullptr;
  co_await watch.join();
}

// A hypervisor may be killed while it waits for an answer, and the socket is not read then.
Task<void> Hypervisor::awaitHangUp() {
  co_await reactor_.pollFd(socketOf(stream_), POLLRDHUP);
  shutdown();
}

Task<Result<void>> Hypervisor::answerAll() {
  const int socket = socketOf(stream_);
  while (true) {
    const auto message = co_await receiveMessage(reactor_, socket);
    if (disk_.ended()) co_return Result<void>{};
    CO_TRY(message);
    const Header& header = message->header;
    auto reply = co_await answer(*message);
    if (disk_.ended()) co_return Result<void>{};
    if (!reply)
      co_return fail(Errc::kBadMessage, "vhost-user message " + std::to_string(header.request) +
                                            ": " + reply.error().message);
    if (reply->payload.empty() && (header.flags & kNeedsReply) != 0) reply = replyWith(uint64_t{0});
    if (!reply->payload.empty())
      CO_TRY(sendMessage(socket, header.request, kIsReply, reply->payload,
                         reply->fd ? reply->fd->fd : -1));
  }
}

Task<Result<Hypervisor::Reply>> Hypervisor::answer(const Message& message) {
  const auto request = static_cast<Request>(message.header.request);
  if (request == Request::kGetConfig) co_return co_await getConfig(message);
  if (request != Request::kGetVringBase) co_return answerAtOnce(message);
  auto state = ofQueue<VringState>(message);
  CO_TRY(state);
  state->value = co_await disk_.stopQueue(state->index);
  co_return replyWith(*state);
}

Result<Hypervisor::Reply> Hypervisor::answerAtOnce(const Message& message) {
  using enum Request;
  switch (static_cast<Request>(message.header.request)) {
    case kGetFeatures:
      return replyWith(kTransportFeatures | blockFeatures(disk_.readOnly()));
    case kGetProtocolFeatures:
      return replyWith(kProtocolFeatures);
    case kGetQueueNum:
      return replyWith(uint64_t{kMaxQueues});
    case kSetFeatures: {
      const auto features = message.at<uint64_t>();
      TRY(features);
      features_ = *features;
      disk_.memory().setLogging((features_ & kLogWrites) != 0);
      break;
    }
    case kSetMemTable:
      TRY(setMemory(message));
      break;
    case kSetLogBase:
      TRY(setLog(message));
      return replyWith(uint64_t{0});
    case kSetVringNum:
    case kSetVringEnable:
      TRY(setQueueState(message));
      break;
    case kSetVringAddr:
      TRY(setQueueAddresses(message));
      break;
    case kSetVringKick:
    case kSetVringCall:
      TRY(setQueueEvent(message));
      break;
    case kSetBackendReqFd: {
      auto channel = message.onlyFd();
      TRY(channel);
      backChannel_ = std::move(*channel);
      break;
    }
    case kGetInflightFd: {
      auto area = message.at<InflightArea>();
      TRY(area);
      auto file = RecordFile::create(*area);
      TRY(file);
      return replyWith(*area, std::move(*file));
    }
    case kSetInflightFd:
      TRY(setRecords(message));
      break;
    case kSetVringBase:  // a queue finds its position from the used ring and its record
    case kSetConfig:     // no field can be changed
    case kSetVringErr:
    case kSetOwner:
    case kResetOwner:
    case kSetProtocolFeatures:
      break;
    default:
      return fail(Errc::kBadMessage, "it is not supported");
  }
  return Reply{};
}

Task<Result<Hypervisor::Reply>> Hypervisor::getConfig(const Message& message) {
  const auto range = message.at<ConfigRange>();
  CO_TRY(range);
  if (uint64_t{range->offset} + range->size > kMaxConfigBytes)
    co_return fail(Errc::kBadMessage, "the configuration has only 256 bytes");
  const auto space = configSpace((co_await disk_.tellSize()).value_or(0));
  Reply reply = replyWith(*range);
  const auto wanted = std::span(space).subspan(range->offset, range->size);
  reply.payload.insert(reply.payload.end(), wanted.begin(), wanted.end());
  co_return reply;
}

Result<void> Hypervisor::setMemory(const Message& message) {
  const auto table = message.at<MemoryTable>();
  TRY(table);
  if (table->regions != message.fds.size())
    return fail(Errc::kBadMessage, "each region of memory needs a file descriptor");
  std::vector<GuestMemory::Mapped> regions;
  for (size_t i = 0; i < table->regions; ++i) {
    const auto region = message.at<Region>(sizeof *table + i * sizeof(Region));
    TRY(region);
    auto file = SharedFile::map(message.fds[i]->fd, region->fileOffset, region->size);
    TRY(file);
    regions.push_back({region->guestAddress, region->frontendAddress, std::move(*file)});
  }
  disk_.memory().setRegions(std::move(regions));
  return {};
}

Result<void> Hypervisor::setLog(const Message& message) {
  const auto area = message.at<LogArea>();
  TRY(area);
  // At the end of a migration, QEMU may send an empty log.
  Result<SharedFile> log;
  if (area->size != 0) {
    const auto file = message.onlyFd();
    TRY(file);
    log = SharedFile::map((*file)->fd, area->fileOffset, area->size);
    TRY(log);
  }
  disk_.memory().setLog(std::move(*log));
  return {};
}

Result<void> Hypervisor::setQueueState(const Message& message) {
  const auto state = ofQueue<VringState>(message);
  TRY(state);
  if (static_cast<Request>(message.header.request) == Request::kSetVringNum)
    layouts_[state->index].size = state->value;
  else
    disk_.enableQueue(state->index, state->value != 0);
  return {};
}

// A migration repeats this message for started queues, with the same addresses.
Result<void> Hypervisor::setQueueAddresses(const Message& message) {
  const auto given = ofQueue<VringAddresses>(message);
  TRY(given);
  // The guest chose these addresses, so a wrong one only breaks its queue.
  const auto inGuest = [this](uint64_t address) {
    return disk_.memory().fromFrontend(address).value_or(UINT64_MAX);
  };
  QueueLayout& layout = layouts_[given->index];
  layout.descriptors = inGuest(given->descriptors);
  layout.available = inGuest(given->available);
  layout.used = inGuest(given->used);
  return {};
}

Result<void> Hypervisor::setQueueEvent(const Message& message) {
  const auto word = message.at<uint64_t>();
  TRY(word);
  const auto index = static_cast<uint32_t>(*word % kMaxQueues);
  if (static_cast<Request>(message.header.request) == Request::kSetVringCall) {
    disk_.setInterrupt(index, message.onlyFd().value_or(nullptr));
    return {};
  }
  auto kick = message.onlyFd();  // without one, this daemon would have to poll the queue
  TRY(kick);
  layouts_[index].eventIndex = (features_ & kEventIndex) != 0;
  return disk_.startQueue(index, layouts_[index], std::move(*kick));
}

Result<void> Hypervisor::setRecords(const Message& message) {
  const auto area = message.at<InflightArea>();
  TRY(area);
  const auto file = message.onlyFd();
  TRY(file);
  auto records = RecordFile::open((*file)->fd, *area);
  TRY(records);
  disk_.setRecords(std::move(*records));
  return {};
}

}  // namespace cairn::nbd::vhost

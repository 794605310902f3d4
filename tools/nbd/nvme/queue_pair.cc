#include "tools/nbd/nvme/queue_pair.h"

#include <cstddef>
#include <utility>

#include "common/base/text.h"
#include "tools/nbd/nvme/tls_keys.h"

namespace cairn::nbd::nvme {

namespace {
constexpr Duration kWatchHostEvery = 500ms;
// Long enough for `nvme connect-all`, which connects the subsystem meanwhile.
constexpr Duration kDiscoverWithin = 60s;
constexpr uint32_t kMustAuthenticate = 1 << 17;  // in the result of Connect
// The result of a refused Connect is the offset of the wrong field, in the command or in its data.
constexpr uint32_t kInConnectData = 1 << 16;

template <size_t N>
std::string textIn(const char (&field)[N]) {
  return {field, ::strnlen(field, N)};
}

bool isAuthentication(const Command& command) {
  return command.isFabrics() && (command.fabricsType() == nvme_fabrics_type_auth_send ||
                                 command.fabricsType() == nvme_fabrics_type_auth_receive);
}
}  // namespace

QueuePair::QueuePair(Subsystem& subsystem, Stream& stream, tls::ServerStream* tls)
    : subsystem_(subsystem),
      env_(subsystem.env_),
      stream_(stream),
      tls_(tls),
      link_(env_, stream),
      guest_(subsystem.lobby_, stream.peer(), [this] { close(); }),
      deadline_(env_.reactor, stream),
      scope_(env_.reactor) {}

void QueuePair::close() {
  link_.close();
  subsystem_.news_.fire();
  if (!controller_ || id_ != 0) return;
  controller_->stop();
  subsystem_.closeIoQueues(*controller_);
}

Task<void> QueuePair::run() {
  guest_.enter(env_.reactor.now());
  if (subsystem_.lobby_.size() > kMaxStrangers) subsystem_.lobby_.evictOne(env_.reactor.now());
  const auto ended = co_await converse();
  close();
  guest_.leave();
  const Error& why = ended.error();
  if (refusal_.empty() && why.code != Errc::kUnavailable && why.code != Errc::kCanceled)
    refusal_ = why.message;
  if (refusal_.empty() && tls_) refusal_ = tls_->failure();
  if (refusal_.empty() && awaitsProof() && !subsystem_.closed_.isSet())
    refusal_ = "the host has not proved a secret; it needs --dhchap-secret, and a kernel for that";
  if (!refusal_.empty())
    subsystem_.refusals_.add(stream_.peer(), tls_ ? tls_->client() : hostNqn_, refusal_);
  co_await scope_.join();
  if (leadsHost()) co_await subsystem_.retire(*this);
}

// Always fails, with the reason for the end.
Task<Result<void>> QueuePair::converse() {
  if (tls_) CO_TRY(co_await startTls());
  CO_TRY(co_await link_.greet());
  while (true) {
    auto capsule = co_await link_.next();
    CO_TRY(capsule);
    if (trusted_) controller_->heard();
    if (trusted_ && id_ != 0) {
      // This loop must not wait for memory: the data of the writes that hold it may come next.
      if (++running_ > kMaxQueueEntries)
        co_return fail(Errc::kBadMessage, "the host has sent more commands than its queue holds");
      scope_.spawn(transfer(std::move(*capsule)));
      continue;
    }
    auto answer = answerAtOnce(*capsule);
    const bool proved = authentication_ && authentication_->passed();
    if (awaitsProof() && (proved || subsystem_.access_.secretsFile.empty()))
      CO_TRY(co_await enter());
    if (leadsHost() && controller_->stopped()) subsystem_.closeIoQueues(*controller_);
    const uint64_t charge = co_await link_.charge(capsule->command);
    co_await finish(capsule->command.id, std::move(answer), charge);
  }
}

Task<Result<void>> QueuePair::startTls() {
  const auto proved = co_await tls_->handshake();
  if (proved || subsystem_.closed_.isSet()) co_return proved;
  if (proved.error().code == Errc::kCanceled && !deadline_.passed()) {
    refusal_ = "too many connections wait to start TLS";
    co_return proved;
  }
  refusal_ = deadline_.passed() ? "the host has not started TLS in time" : proved.error().message;
  if (tls_->client().empty()) refusal_ += "; the host needs --tls, --tls-key and a running tlshd";
  co_return proved;
}

bool QueuePair::awaitsProof() const {
  return controller_ && !controller_->origin().discovery && !trusted_;
}

Task<Result<void>> QueuePair::enter() {
  trusted_ = true;
  deadline_.disarm();
  guest_.leave();
  CO_TRY(co_await subsystem_.admit(*this));
  if (id_ != 0) co_return {};
  env_.log.info("a client was admitted", {{"peer", stream_.peer()}, {"client", hostNqn_}});
  controller_->heard();
  scope_.spawn(watchController());
  co_return {};
}

Task<void> QueuePair::watchController() {
  while (!co_await link_.closedWithin(kWatchHostEvery)) {
    if (controller_->silent()) {
      env_.log.warning("a host was disconnected",
                       {{"client", hostNqn_}, {"reason", "its keep-alive time has passed"}});
      close();
    } else if (const auto event = controller_->nextEvent()) {
      co_await link_.reply(event->commandId, event->answer, 0);
    }
  }
}

Task<void> QueuePair::finish(uint16_t commandId, std::optional<Answer> answer, uint64_t charge) {
  if (answer && !closed())
    co_await link_.reply(commandId, std::move(*answer), charge);
  else
    link_.drop(charge);
  if (!refusal_.empty()) close();
}

Task<void> QueuePair::transfer(Capsule capsule) {
  const Command& command = capsule.command;
  const uint64_t charge = co_await link_.charge(command);
  std::optional<Answer> answer;
  if (command.isFabrics())
    answer = answerAtOnce(capsule);
  else
    answer = co_await runOnDisk(capsule);
  --running_;
  co_await finish(command.id, std::move(answer), charge);
}

// The result is meaningless if the link is closed.
Task<Answer> QueuePair::runOnDisk(Capsule& capsule) {
  const Command& command = capsule.command;
  if (const Status s = checkData(command, capsule.data.size()); s != Status::kOk) co_return {s};
  if (command.carriesData() && command.dataBytes != capsule.data.size())
    co_await link_.fetch(capsule, scope_);
  if (closed()) co_return {};
  if (capsule.damaged) co_return {Status::kDamagedInTransit};
  const auto parsed = parseBlockCommand(command, capsule.data.bytes(), subsystem_.disk_);
  if (!parsed) co_return {parsed.error()};
  co_return co_await subsystem_.perform(*parsed, std::move(capsule.data), *controller_, link_);
}

// For all commands but those on the disk. Returns nullopt if no reply is due now.
std::optional<Answer> QueuePair::answerAtOnce(const Capsule& capsule) {
  const Command& command = capsule.command;
  if (const Status s = checkData(command, capsule.data.size()); s != Status::kOk) return Answer{s};
  if (command.carriesData() && command.dataBytes != capsule.data.size())
    return Answer{Status::kInvalidDataType};
  if (capsule.damaged) return Answer{Status::kDamagedInTransit};
  const bool connects = command.isFabrics() && command.fabricsType() == nvme_fabrics_type_connect;
  if (connects != !controller_) return Answer{Status::kOutOfSequence};
  if (connects) return connect(capsule);
  if (isAuthentication(command)) return authenticate(capsule);
  if (awaitsProof()) return Answer{Status::kAuthenticationRequired};
  if (id_ != 0) return Answer{Status::kInvalidOpcode};
  return controller_->answer(command);
}

Answer QueuePair::refuse(std::string why, uint32_t field) {
  refusal_ = std::move(why);
  return {Status::kInvalidConnect, field};
}

Answer QueuePair::connect(const Capsule& capsule) {
  const Command& command = capsule.command;
  if (capsule.data.size() != sizeof(nvmf_connect_data)) return {Status::kInvalidDataLength};
  const auto data = load<nvmf_connect_data>(capsule.data.bytes());
  const auto id = static_cast<uint16_t>(command.dw10 >> 16);
  const uint32_t entries = (command.dw11 & 0xffff) + 1;
  const std::string wanted = textIn(data.subsysnqn), hostId = bytesOf(data.hostid);
  hostNqn_ = textIn(data.hostnqn);
  const bool discovery = wanted == NVME_DISC_SUBSYS_NAME && id == 0;
  if ((command.dw10 & 0xffff) != 0)
    return refuse("the host uses an unknown format of Connect", offsetof(Command, dw10));
  if (id > kMaxIoQueues)
    return refuse("the host asks for too many queues", offsetof(Command, dw10) + 2);
  if (entries < 2 || entries > kMaxQueueEntries)
    return refuse("a queue must have 2 to 128 entries", offsetof(Command, dw11));
  if (const std::string& nqn = subsystem_.disk_.identity.nqn; !discovery && wanted != nqn)
    return refuse("the host asks for " + quotedName(wanted) + ", but this volume is " + nqn,
                  kInConnectData | offsetof(nvmf_connect_data, subsysnqn));
  if (tls_ && !identityNames(tls_->client(), hostNqn_, wanted))
    return refuse("the TLS key was not derived for " + quotedName(hostNqn_) + " and this subsystem",
                  kInConnectData | offsetof(nvmf_connect_data, hostnqn));
  if (id == 0) {
    const Endpoint reached = parseEndpoint(stream_.local()).value_or(Endpoint{});
    controller_ = subsystem_.newController(
        {0, discovery, hostNqn_, hostId, reached, tls_ != nullptr, command.dw12});
  } else if (auto c = subsystem_.controller(data.cntlid); c && c->reader && c->ready() &&
                                                          c->origin().hostNqn == hostNqn_ &&
                                                          c->origin().hostId == hostId) {
    controller_ = std::move(c);
  } else {
    // Without a reply, because Linux gives up for good after a refused Connect. The controller may
    // have ended a moment ago, and the host should make a new one.
    refusal_ = "the host asks for a controller that has ended, or is not its own";
    close();
    return {};
  }
  id_ = id;
  link_.setQueue(id, static_cast<uint16_t>(entries));
  if (discovery) deadline_.arm(env_.reactor.now() + kDiscoverWithin);
  const bool mustProve = !discovery && !subsystem_.access_.secretsFile.empty();
  return {.result = controller_->origin().id | (mustProve ? kMustAuthenticate : 0)};
}

// A stranger has one attempt. An admitted host may authenticate again at any time.
std::optional<Answer> QueuePair::authenticate(const Capsule& capsule) {
  const Command& command = capsule.command;
  const std::string& file = subsystem_.access_.secretsFile;
  if (file.empty() || controller_->origin().discovery) return Answer{Status::kInvalidOpcode};
  if ((trusted_ || !authentication_) && Authentication::begins(capsule.data.bytes())) {
    auto credentials = readSecrets(file);
    // Linux gives up for good if it is told of a failure, but tries again without a reply.
    if (!credentials) {
      refusal_ = credentials.error().message;
      return std::nullopt;
    }
    authentication_.emplace(std::move(*credentials), hostNqn_, subsystem_.disk_.identity.nqn,
                            env_.random);
  }
  if (!authentication_) return Answer{Status::kOutOfSequence};
  if (command.carriesData()) {
    const bool wasDone = authentication_->passed();
    authentication_->take(capsule.data.bytes());
    if (wasDone) refusal_ = authentication_->failure();  // the host asks for no further message
    return Answer{};
  }
  refusal_ = authentication_->failure();
  return withData(env_.buffers, command, authentication_->answer(), command.dw11);
}

}  // namespace cairn::nbd::nvme

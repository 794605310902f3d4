#include "mds/group/follower.h"

#include <algorithm>

#include "common/audit/seal.h"
#include "common/crc/crc32c.h"
#include "common/crypto/disk_keys.h"
#include "common/daemon/daemon.h"
#include "common/logging/log.h"
#include "mds/audit/trail.h"
#include "mds/group/mirror.h"

namespace cairn::mds {
namespace {

// A follower that hears its leader reads the record only to report problems with the arbiter.
constexpr Duration kIdleReadInterval = 3s;
// Shorter than the leader's wait for a file order, so that the leader keeps its connection.
constexpr Duration kFilePatience = 50s;
constexpr Duration kLongestTakeoverPause = 5min;

LogPosition readPosition(schema::GroupPosition::Reader position) {
  return {position.getIndex(), position.getEpoch()};
}

}  // namespace

// A copy of an order about files, and its outcome.
struct Follower::FileWork {
  FileWork(Env& env, const MemberOptions& options, schema::LeaderOrder::Reader order, Buffer bytes)
      : area(order.getArea()),
        kind(order.which()),
        mirror(env, options, FileArea{area}),
        overdueAt(env.reactor.now() + kFilePatience),
        payload(std::move(bytes)) {
    if (order.isRemoveFile()) name = order.getRemoveFile().cStr();
    if (!order.isWriteFile()) return;
    const auto part = order.getWriteFile();
    name = part.getName().cStr();
    offset = part.getOffset();
    replace = part.getReplace();
    last = part.getLast();
  }

  // Blocks.
  Result<void> run(bool synced) {
    if (!synced) TRY(mirror.syncAll());
    if (kind == schema::LeaderOrder::REMOVE_FILE) return mirror.remove(name);
    if (kind == schema::LeaderOrder::WRITE_FILE)
      return mirror.write(name, offset, asText(payload.bytes()), replace, last);
    if (seal) mirror.dropExpired(seal->first);
    auto listed = mirror.list();
    TRY(listed);
    held = std::move(*listed);
    return {};
  }

  [[nodiscard]] std::unexpected<Error> hangs() const {
    return fail(Errc::kIo, mirror.directory() + ": does not answer; check its file system");
  }

  const uint8_t area;
  const schema::LeaderOrder::Which kind;
  const Mirror mirror;
  const TimePoint overdueAt;
  Buffer payload;
  std::string name;
  uint64_t offset = 0;
  bool replace = false, last = false;
  std::optional<audit::Seal> seal;
  std::vector<Mirror::Held> held;
  std::optional<Result<void>> outcome;  // set when the work has ended
};

Task<Result<InMessage>> askMember(Env& env, std::string address, Uuid cluster,
                                  std::function<void(schema::GroupRequest::Builder)> fill) {
  auto to = parseEndpoint(address);
  CO_TRY(to);
  RpcClient::Options options;
  options.to = *to;
  options.self = {schema::Hello::Role::MDS, cluster, 0};
  options.connectTimeout = 1s;
  RpcClient client(env, options);
  OutMessage message;
  fill(message.body<schema::MdsRequest>().initGroup().initAs<schema::GroupRequest>());
  auto reply = co_await client.call(std::move(message), options.connectTimeout);
  co_await client.close();
  co_return reply;
}

Follower::Follower(Env& env, const MemberOptions& options, Replica& replica, Arbiter& arbiter)
    : env_(env),
      options_(options),
      replica_(replica),
      arbiter_(arbiter),
      turn_(env.reactor),
      fileWaits_(env.reactor),
      wake_(env.reactor),
      fileTasks_(env.reactor) {}

void Follower::stop() {
  stopped_ = true;
  wake_.set();
}

std::string Follower::problem() const {
  if (replica_.freeBytes() < options_.lowSpaceBytes())
    return options_.mds.directory + " has " + std::to_string(replica_.freeBytes() / kMiB) +
           " MiB left; free space there";
  return problem_.empty() ? replica_.dumpProblem() : problem_;
}

TimePoint Follower::promiseEnd() const {
  const GroupRecord& record = replica_.record();
  const bool alone = record.members.size() == 1 && record.isInSync(replica_.token());
  return alone || resignedEpoch_ == record.epoch ? TimePoint() : promisedUntil_;
}

void Follower::renewPromise() {
  promisedUntil_ =
      std::max(promisedUntil_, env_.reactor.now() + replica_.record().timing.promise());
}

// Two members that cannot reach each other depose each other in turn. One of them needs a term that
// is long enough to bring a third member into sync.
void Follower::noteTermEnded(bool served) {
  const Duration longer = 2 * std::max(takeoverPause_, replica_.record().timing.promise());
  takeoverPause_ = served ? Duration() : std::min(longer, kLongestTakeoverPause);
  pausedUntil_ = env_.reactor.now() + takeoverPause_;
}

const GroupMember* Follower::movedFrom() const {
  const GroupRecord& record = replica_.record();
  const GroupMember* self = record.withToken(replica_.token());
  const bool moved = self != nullptr && self->addr != options_.address && record.members.size() > 1;
  return moved ? self : nullptr;
}

Task<bool> Follower::follow() {
  leading_ = false;
  if (const GroupMember* old = movedFrom())
    env_.log.warning(
        "this member has a new address, and cannot lead until a leader has recorded it; see "
        "cairn-mds-group(7)",
        {{"recorded", old->addr}, {"new", options_.address}});
  renewPromise();
  TimePoint readAt = env_.reactor.now();
  while (!stopped_ && !replica_.failed().isSet()) {
    wake_.reset();
    if (const Duration left = std::min(readAt, promiseEnd()) - env_.reactor.now(); left > 0s) {
      co_await wake_.waitFor(left);
      continue;
    }
    if (leaderIsSilent()) replica_.setDumping(false);  // old metadata must not get a new date
    const auto took = co_await consult();
    takenForCopy_ =
        !took && took.error().code == Errc::kBusy &&
        !std::ranges::contains(replica_.record().members, options_.address, &GroupMember::addr);
    if (!took && problem_.empty() && !replica_.failed().isSet())
      env_.log.warning("this member cannot take over", {{"reason", took.error().message}});
    problem_ = took ? "" : took.error().message;
    if (took && *took) co_return true;
    readAt = env_.reactor.now() + (took ? kIdleReadInterval : 0s);
    co_await wake_.waitFor(options_.timing().heartbeat());
  }
  co_return false;
}

Task<Result<bool>> Follower::consult() {
  const GroupRecord known = replica_.record();
  auto stored = co_await arbiter_.read();
  CO_TRY(stored);
  const bool founding = stored->empty() && known.epoch == 0;
  const auto record = founding ? known : GroupRecord::decode(*stored);
  if (record && record->cluster != known.cluster)
    co_return replica_.fatal(Error(Errc::kWrongCluster, arbiter_.place() + " belongs to cluster " +
                                                            record->cluster.text() +
                                                            "; set mds.group to another name"));
  if (record && record->group != known.group)
    co_return replica_.fatal(
        Error(Errc::kWrongCluster, options_.mds.directory +
                                       ": the group was founded again without this member; move "
                                       "the directory away and start again to join"));
  if (!record && record.error().code == Errc::kVersion) co_return fail(record.error());
  if (!record || record->serial < known.serial)
    co_return fail(Errc::kCorrupt, arbiter_.place() +
                                       ": the group's record is missing or old; check mds.group. "
                                       "If no member leads, see cairn mds recover");
  if (record->serial > replica_.record().serial) {
    auto turn = co_await turn_.lock();
    const bool newLeader = record->epoch > replica_.record().epoch;
    CO_TRY(co_await replica_.remember(*record));
    if (newLeader) renewPromise();  // gives it time to call
  }

  const GroupMember* self = record->withToken(replica_.token());
  // At another address, this server may be a copy of a member that still runs.
  if (self == nullptr || (self->addr != options_.address && record->members.size() > 1)) {
    CO_TRY(co_await askToJoin());
  } else if (self->inSync && leaderIsSilent()) {
    if (env_.reactor.now() < pausedUntil_)
      co_return fail(Errc::kUnavailable,
                     "it could not serve in its last term, and waits before the next takeover; "
                     "restart it to end the wait");
    co_return co_await takeOver(*stored, *record);
  }
  co_return false;
}

Task<Result<bool>> Follower::takeOver(std::string stored, GroupRecord record) {
  auto turn = co_await turn_.lock();
  if (!leaderIsSilent() || stopped_ || replica_.failed().isSet() || !replica_.hasData() ||
      record.serial != replica_.record().serial)
    co_return false;
  for (const auto& work : fileWork_) {
    if (work && env_.reactor.now() >= work->overdueAt) co_return work->hangs();
    if (work) co_return false;
  }
  GroupMember& self = *record.withToken(replica_.token());
  self.addr = options_.address;
  record.takeOut(std::exchange(record.leader, self.id));
  ++record.epoch;
  ++record.serial;
  const GroupTiming own = options_.timing();
  record.timing = {own.timeout, std::max(own.osdLease, record.timing.osdLease),
                   std::max(own.clientLease, record.timing.clientLease)};
  const std::string wanted = record.encode();
  auto swapped = co_await arbiter_.swap(std::move(stored), wanted);
  CO_TRY(swapped);
  if (*swapped != wanted) co_return false;
  CO_TRY(co_await replica_.remember(std::move(record)));
  leading_ = true;
  replica_.setDumping(false);
  co_return true;
}

Task<Result<void>> Follower::askToJoin() {
  const GroupRecord record = replica_.record();
  const GroupMember& leader = *record.withId(record.leader);
  auto reply = co_await askMember(env_, leader.addr, record.cluster, [&](auto request) {
    auto join = request.initJoin();
    join.setGroup(record.group);
    join.setToken(replica_.token());
    join.setAddr(options_.address);
  });
  if (reply) co_return Result<void>{};
  std::string why = "cannot join through " + leader.label() + ": " + reply.error().message;
  if (const GroupMember* old = movedFrom(); old != nullptr && reply.error().code != Errc::kBusy)
    why += ". Only a leader can change this member's address from " + old->addr + " to " +
           options_.address + "; see cairn-mds-group(7)";
  co_return fail(reply.error().code, std::move(why));
}

Task<Result<void>> Follower::accept(schema::LeaderOrder::Reader order) {
  if (order.getTo() != replica_.token() || order.getGroup() != replica_.record().group)
    co_return fail(Errc::kNotFound, "a server with another data directory has its address");
  if (order.getEpoch() < replica_.record().epoch) co_return fail(Errc::kStaleEpoch);
  if (leading_ || stopped_ || replica_.failed().isSet())
    co_return fail(Errc::kUnavailable, "it is changing its role");
  if (order.getRules() != kCommandRules)
    co_return fail(Errc::kVersion,
                   "its release applies commands differently; install the same "
                   "release on all members");
  if (order.hasRecord()) {
    auto record = GroupRecord::decode(order.getRecord().cStr());
    CO_TRY(record);
    CO_TRY(co_await replica_.remember(std::move(*record)));
  }
  if (order.getEpoch() != replica_.record().epoch)
    co_return fail(Errc::kUnavailable, "it lacks the group's record");
  // The old address still reaches this member. The leader accepts the new one only from a member
  // that it finds down. A real copy gets no orders, so the original stays up.
  if (takenForCopy_ && movedFrom() != nullptr)
    co_return fail(Errc::kUnavailable, "it is moving to " + options_.address);
  takeoverPause_ = {};
  pausedUntil_ = {};
  renewPromise();
  co_return Result<void>{};
}

Task<Result<OutMessage>> Follower::obey(schema::LeaderOrder::Reader order, Buffer payload,
                                        const RpcPeer& from) {
  if (crc32c(payload.bytes()) != order.getPayloadCrc())
    co_return fail(Errc::kUnavailable, "an order was damaged on its way");
  OutMessage out;
  auto reply = out.body<schema::FollowerReply>();
  if (order.isListFiles() || order.isWriteFile() || order.isRemoveFile()) {
    CO_TRY(co_await changeFiles(order, std::move(payload), from, reply));
    co_return out;
  }
  auto turn = co_await turn_.lock();
  CO_TRY(co_await accept(order));
  if (order.isAppend()) {
    auto matched = co_await append(order.getAppend(), std::move(payload));
    CO_TRY(matched);
    reply.setMatched(*matched);
  } else if (order.isCopy()) {
    const auto copy = order.getCopy();
    CO_TRY(co_await replica_.receive(readPosition(copy.getOf()), copy.getPart(), copy.getLast(),
                                     std::move(payload)));
  } else if (order.isHandOver()) {
    resignedEpoch_ = order.getEpoch();
    wake_.set();
  } else {
    co_return fail(Errc::kNotSupported, "it does not know an order of the leader; update it");
  }
  renewPromise();  // our own slow disk is no silence of the leader
  if (replica_.hasData()) {
    reply.initApplied().setIndex(replica_.applied().index);
    reply.getApplied().setEpoch(replica_.applied().epoch);
  }
  reply.setHost(options_.mds.server.host);
  if (env_.diskKeys != nullptr) reply.setDiskKey(env_.diskKeys->currentId());
  reply.setPid(options_.mds.server.pid);
  reply.setVersion(std::string(versionText()));
  reply.setFreeBytes(replica_.freeBytes());
  reply.setPreferred(options_.preferred && reply.getFreeBytes() >= options_.ampleSpaceBytes());
  reply.setProblem(problem());
  reply.setWallNs(env_.reactor.wallNow());
  if (order.isAppend()) followSettings(reply);
  co_return out;
}

// Adopts the stored settings and reports the result, but not for each of many commands.
void Follower::followSettings(schema::FollowerReply::Builder reply) {
  LiveConfig* live = options_.mds.server.live;
  if (live == nullptr || !replica_.hasData() || env_.reactor.now() < settingsDue_) return;
  settingsDue_ = env_.reactor.now() + 250ms;
  // The next dump reports a damaged record.
  if (const auto stored = replica_.state().settings()) live->adopt(valuesForMds(*stored));
  writeUsedSettings(live->used(), reply.initSettings());
}

Task<Result<bool>> Follower::append(schema::LeaderOrder::Append::Reader args, Buffer payload) {
  const LogPosition after = readPosition(args.getAfter());
  if (!replica_.hasData() || !replica_.log().holds(after)) co_return false;
  MemberLog& log = replica_.log();
  auto entries = decodeEntries(asText(payload.bytes()));
  CO_TRY(entries);
  // Entries after these may be left from an earlier leader.
  const uint64_t committed = std::min(args.getCommitted(), after.index + entries->size());
  uint64_t first = after.index + 1;
  auto fresh = entries->begin();
  for (; fresh != entries->end() && log.holds({first, fresh->epoch}); ++fresh) ++first;
  entries->erase(entries->begin(), fresh);
  if (!entries->empty()) {
    if (first <= replica_.applied().index) co_return false;  // see FollowerLink::checkHistory()
    CO_TRY(co_await replica_.write(first, std::move(*entries), committed));
  }
  CO_TRY(replica_.apply(committed));
  log.forget(replica_.applied().index, options_.catchUpBytes);
  replica_.setDumping(replica_.record().isInSync(replica_.token()));
  co_return true;
}

void Follower::onClosing(const RpcPeer& peer) {
  closing_.insert(&peer);
  fileWaits_.fire();
}

// The work runs in its own task, because the directory may hang. An order that hung with it would
// keep the leader from connecting again (RpcHandler::onClosing), and so stop the commands too.
Task<Result<void>> Follower::changeFiles(schema::LeaderOrder::Reader order, Buffer payload,
                                         const RpcPeer& from,
                                         schema::FollowerReply::Builder reply) {
  if (order.getArea() >= kFileAreas) co_return fail(Errc::kNotSupported, "unknown kind of files");
  std::shared_ptr<FileWork>& running = fileWork_[order.getArea()];
  std::shared_ptr<FileWork> work;
  while (!work) {
    if (running) CO_TRY(co_await awaitFileWork(running, from));
    auto turn = co_await turn_.lock();  // commands need not wait for the files
    if (running) continue;
    CO_TRY(co_await accept(order));
    work = std::make_shared<FileWork>(env_, options_, order, std::move(payload));
    if (replica_.hasData()) work->seal = audit::Seal::decode(replica_.state().trail().seal());
    running = work;
    fileTasks_.spawn(runFileWork(work));
  }
  CO_TRY(co_await awaitFileWork(work, from));
  CO_TRY(*work->outcome);
  auto list = reply.initFiles(static_cast<uint32_t>(work->held.size()));
  for (uint32_t i = 0; const Mirror::Held& file : work->held) {
    list[i].setName(file.name);
    list[i].setBytes(file.bytes);
    list[i].setTailBytes(file.tailBytes);
    list[i++].setTailHash(file.tailHash);
  }
  co_return Result<void>{};
}

Task<void> Follower::runFileWork(std::shared_ptr<FileWork> work) {
  Result<void> done;
  if (work->kind == schema::LeaderOrder::WRITE_FILE)
    if (auto made = co_await env_.disk.makeDirectory(work->mirror.directory()); !made)
      done = fail(made.error());
  bool& synced = filesSynced_[work->area];
  if (done) co_await offloaded(env_.reactor, [&] { done = work->run(synced); });
  synced = done.has_value();
  work->outcome = std::move(done);
  fileWork_[work->area].reset();
  fileWaits_.fire();
  if (leaderIsSilent()) wake_.set();
}

Task<Result<void>> Follower::awaitFileWork(std::shared_ptr<FileWork> work, const RpcPeer& from) {
  while (!work->outcome) {
    if (closing_.contains(&from)) co_return fail(Errc::kCanceled);
    const Duration left = work->overdueAt - env_.reactor.now();
    if (left <= 0s) co_return work->hangs();
    co_await fileWaits_.event().waitFor(left);
  }
  co_return Result<void>{};
}

}  // namespace cairn::mds

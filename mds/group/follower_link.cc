#include "mds/group/follower_link.h"

#include <algorithm>

#include "common/crc/crc32c.h"
#include "common/logging/log.h"
#include "mds/state/codec.h"

namespace cairn::mds {
namespace {

constexpr Duration kBulkTimeout = 1min;  // the last part of a copy makes a new log
constexpr Duration kAfterFailedCopy = 5s;
constexpr Duration kAfterFullDisk = 1min;  // each attempt fills the follower's disk again
constexpr int kRestTimeouts = 10;

RpcClient::Options linkOptions(Term& term, const GroupMember& to) {
  RpcClient::Options o;
  o.to = parseEndpoint(to.addr).value();
  // With a peer number, the orders of an old connection end before those of a new one begin.
  o.self = {schema::Hello::Role::MDS, term.record.cluster, term.env.random.next() | 1};
  o.connectTimeout = term.options.timeout;
  return o;
}

void writePosition(LogPosition position, schema::GroupPosition::Builder out) {
  out.setIndex(position.index);
  out.setEpoch(position.epoch);
}

}  // namespace

FollowerLink::FollowerLink(Term& term, GroupMember to)
    : member(std::move(to)),
      standing(member.inSync ? Standing::kInSync : Standing::kOut),
      term_(term),
      client_(term.env, linkOptions(term, member)),
      sent_(term.replica.applied().index),
      closed_(term.env.reactor),
      scope_(term.env.reactor) {
  scope_.spawn(sendCommands());
  for (uint8_t area = 0; area < kFileAreas; ++area) scope_.spawn(sendFiles(area));
}

Task<void> FollowerLink::close() {
  closed_.set();
  term_.newEntries.fire();
  term_.newFiles.fire();
  co_await client_.close();
  co_await scope_.join();
}

Task<void> FollowerLink::handOver() {
  // If the order is lost, the follower takes over when its promise ends.
  static_cast<void>(co_await order([](auto o) { o.setHandOver(); }, "", term_.options.timeout));
}

uint64_t FollowerLink::needsFrom() const {
  return confirmedAt_ + kBulkTimeout > term_.env.reactor.now() ? sent_ : UINT64_MAX;
}

std::string FollowerLink::failure() const {
  if (!logFailure_.empty()) return logFailure_;
  return std::ranges::max(fileFailure_);
}

std::string FollowerLink::problem() const {
  const std::string unreadable =
      skipped_.empty() ? std::ranges::max(unreadable_) : *skipped_.begin();
  return unreadable.empty() ? problem_ : "the leader cannot read a file for it: " + unreadable;
}

bool FollowerLink::canRelieve() const {
  const std::string text = problem();
  return freeBytes_ >= term_.options.ampleSpaceBytes() &&
         (text.empty() || text.starts_with(kDumpFailed));
}

Duration FollowerLink::preferredFor() const {
  return preferredSince_ ? term_.env.reactor.now() - *preferredSince_ : Duration();
}

void FollowerLink::notePreference(bool preferred) {
  const bool fit = term_.record.isInSync(member.token) && failure().empty() && problem().empty() &&
                   freeBytes_ >= term_.options.ampleSpaceBytes();
  if (!preferred || !fit)
    preferredSince_.reset();
  else if (!preferredSince_)
    preferredSince_ = term_.env.reactor.now();
}

void FollowerLink::noteFailure(std::string& slot, std::string reason) {
  if (slot.empty() && !over())
    term_.env.log.warning("a member does not follow",
                          {{"member", member.label()}, {"reason", reason}});
  slot = std::move(reason);
  preferredSince_.reset();
  if (standing == Standing::kJoining) standing = Standing::kOut;
  term_.progress.fire();
  term_.review.fire();
}

Task<Result<InMessage>> FollowerLink::order(Fill fill, std::string payload, Duration timeout) {
  Reactor& reactor = term_.env.reactor;
  if (reactor.now() < term_.silentUntil)
    co_await term_.ended.waitFor(term_.silentUntil - reactor.now());
  if (!client_.isConnected()) preferredSince_.reset();  // it may have restarted between two orders
  const uint64_t serial = term_.record.serial;
  OutMessage message;
  auto o =
      message.body<schema::MdsRequest>().initGroup().initAs<schema::GroupRequest>().initOrder();
  o.setTo(member.token);
  o.setGroup(term_.record.group);
  o.setEpoch(term_.record.epoch);
  o.setRules(kCommandRules);
  if (toldSerial_ != serial || !client_.isConnected()) o.setRecord(term_.record.encode());
  o.setPayloadCrc(crc32c(asBytes(payload)));
  if (!payload.empty()) message.addPayload(term_.env.buffers.copyOf(asBytes(payload)));
  fill(o);
  if (over() && !o.isHandOver()) co_return fail(Errc::kCanceled);

  const TimePoint sentAt = reactor.now();
  auto reply = co_await client_.call(std::move(message), timeout);
  try {
    if (reply) static_cast<void>(reply->body<schema::FollowerReply>().totalSize());
  } catch (const kj::Exception&) {
    reply = fail(Errc::kBadMessage, "its reply is unreadable");
  }
  toldSerial_ = reply ? serial : 0;
  if (reply) {
    confirmedAt_ = std::max(confirmedAt_, sentAt);
    term_.onConfirmed();
  } else if (reply.error().code == Errc::kStaleEpoch) {
    term_.end(member.label() + " knows a newer leader");
  } else if (reply.error().code == Errc::kTimeout) {
    client_.disconnect();
    restUntil = reactor.now() + kRestTimeouts * term_.options.timeout;
  }
  co_return reply;
}

Task<void> FollowerLink::sendCommands() {
  const Duration heartbeat = term_.record.timing.heartbeat();
  while (!over()) {
    if (auto sent = co_await sendBatch(); !sent) {
      down_ = true;
      copyAgainAt_ = {};  // a restart may come with more room
      caughtUp_ = false;
      noteFailure(logFailure_,
                  sent.error().message.empty() ? sent.error().text() : sent.error().message);
      co_await closed_.waitFor(heartbeat);
    } else if (has(term_.replica.log().last()) && !over()) {
      co_await term_.newEntries.event().waitFor(heartbeat);
    }
  }
}

Task<Result<void>> FollowerLink::sendBatch() {
  const MemberLog& log = term_.replica.log();
  const uint64_t committed = term_.replica.applied().index;
  if (!log.inMemory(sent_)) {
    sent_ = committed;
    matched_ = false;
  }
  const LogPosition after{sent_, log.at(sent_).epoch};
  uint64_t upTo = sent_;
  std::string entries = log.encodeAfter(upTo);
  const bool all = upTo == log.last();
  const bool catchingUp = standing == Standing::kOut && !caughtUp_ && !all;
  auto answer = co_await order(
      [&](auto o) {
        writePosition(after, o.initAppend().initAfter());
        o.getAppend().setCommitted(committed);
      },
      std::move(entries), catchingUp ? kBulkTimeout : term_.options.timeout);
  CO_TRY(answer);
  const auto reply = answer->body<schema::FollowerReply>();
  const LogPosition applied{reply.getApplied().getIndex(), reply.getApplied().getEpoch()};
  const bool wasMatched = std::exchange(matched_, false);
  if (reply.hasApplied()) CO_TRY(checkHistory(applied));
  down_ = false;
  reported_.host = reply.getHost().cStr();
  reported_.diskKey = reply.getDiskKey().cStr();
  reported_.pid = reply.getPid();
  reported_.version = reply.getVersion().cStr();
  const WallNs sentNs = reply.getWallNs();
  reported_.clockOffset = Duration(sentNs > 0 ? sentNs - term_.env.reactor.wallNow() : 0);
  if (reply.hasSettings()) reported_.settings = readUsedSettings(reply.getSettings());
  freeBytes_ = reply.getFreeBytes();
  problem_ = reply.getProblem().cStr();
  notePreference(reply.getPreferred());
  matched_ = reply.getMatched();
  caughtUp_ = matched_ && all;
  if (matched_) {
    sent_ = upTo;
    if (all) logFailure_.clear();
    if (!wasMatched) term_.newFiles.fire();
    if (standing != Standing::kInSync && all) term_.review.fire();
    term_.progress.fire();
    co_return Result<void>{};
  }
  files_ = {};  // the follower may have been put back from an old copy
  if (reply.hasApplied() && log.holds(applied)) {
    sent_ = applied.index;
    if (sent_ < committed) noteFailure(logFailure_, "it is catching up");
    co_return Result<void>{};
  }
  // Wait for only one heartbeat, so that the next order shows whether the follower still runs.
  if (term_.env.reactor.now() < copyAgainAt_) {
    co_await closed_.waitFor(term_.record.timing.heartbeat());
    co_return Result<void>{};
  }
  noteFailure(logFailure_, "it is receiving a copy of the metadata");
  if (auto copied = co_await sendDatabase(); !copied) {
    if (copied.error().retryable()) co_return copied;
    noteFailure(logFailure_, "the copy of the metadata failed: " + copied.error().text());
    const bool full = copied.error().code == Errc::kNoSpace;
    copyAgainAt_ = term_.env.reactor.now() + (full ? kAfterFullDisk : kAfterFailedCopy);
  }
  co_return Result<void>{};
}

// Every applied command was committed, so every later leader has it. If this one does not, its data
// directory was put back from an old copy, or its disk has lost writes. A copy of its database
// would then destroy the only complete one.
Result<void> FollowerLink::checkHistory(LogPosition applied) {
  const MemberLog& log = term_.replica.log();
  diverged_ = diverged_ || applied.index > log.last() ||
              (log.inMemory(applied.index) && !log.holds(applied));
  if (!diverged_) return {};
  if (term_.replica.applied().epoch == term_.record.epoch)
    return fail(Errc::kCorrupt, "it has commands that the leader lacks; see cairn-mds-group(7)");
  term_.end("this member lacks committed commands");
  return term_.replica.fatal(Error(Errc::kCorrupt, term_.options.mds.directory +
                                                       ": is an old copy: " + member.label() +
                                                       " has commands that it lacks"));
}

Task<Result<void>> FollowerLink::sendDatabase() {
  const LogPosition of = term_.replica.applied();
  auto all = term_.replica.state().records();
  CO_TRY(all);
  KvIterator& records = **all;
  sent_ = of.index;
  for (uint64_t part = 0; part == 0 || records.valid(); ++part) {
    Encoder out;
    co_await offloaded(term_.env.reactor, [&] {
      if (part == 0) records.seek("");
      for (size_t bytes = 0; records.valid() && bytes < Mirror::kPartBytes; records.next()) {
        out.bytes(records.key()).bytes(records.value());
        bytes += records.key().size() + records.value().size();
      }
    });
    CO_TRY(records.status());
    CO_TRY(co_await order(
        [&](auto o) {
          auto copy = o.initCopy();
          writePosition(of, copy.initOf());
          copy.setPart(part);
          copy.setLast(!records.valid());
        },
        out.take(), kBulkTimeout));
  }
  co_return Result<void>{};
}

Task<void> FollowerLink::sendFiles(uint8_t area) {
  while (!over()) {
    const uint64_t wanted = term_.filesWanted[area];
    if (!matched_ || files_[area] == wanted) {
      co_await term_.newFiles.wait();
      continue;
    }
    // Files may change while they are read, so only a pass that finds no difference counts.
    const auto equal = co_await sendDifference(area);
    if (!equal) {
      if (unreadable_[area].empty()) noteFailure(fileFailure_[area], equal.error().text());
      co_await closed_.waitFor(term_.record.timing.heartbeat());
    } else if (*equal) {
      files_[area] = wanted;
      fileFailure_[area].clear();
      term_.progress.fire();
      term_.review.fire();
    }
  }
}

Task<Result<bool>> FollowerLink::sendDifference(uint8_t area) {
  const Mirror mirror(term_.env, term_.options, FileArea{area});
  const auto orderInArea = [&](Fill fill, std::string payload = {}) {
    return order(
        [area, fill = std::move(fill)](auto o) {
          o.setArea(area);
          fill(o);
        },
        std::move(payload), kBulkTimeout);
  };
  const auto unreadable = [&](const Error& error) {
    unreadable_[area] = error.text();
    // The follower has answered, so its earlier failure is not the reason any more.
    if (!fileFailure_[area].empty()) fileFailure_[area] = "the leader cannot read its files for it";
    return fail(error);
  };
  auto listed = co_await orderInArea([](auto o) { o.setListFiles(); });
  unreadable_[area].clear();
  CO_TRY(listed);
  std::vector<Mirror::Held> held;
  for (auto f : listed->body<schema::FollowerReply>().getFiles())
    held.push_back({f.getName().cStr(), f.getBytes(), f.getTailBytes(), f.getTailHash()});
  Result<Mirror::Difference> difference;
  co_await offloaded(term_.env.reactor, [&] { difference = mirror.compare(held); });
  if (!difference) co_return unreadable(difference.error());
  if (term_.env.reactor.now() >= skippedUntil_) skipped_.clear();
  std::erase_if(difference->missing,
                [&](const auto& file) { return skipped_.contains(file.name); });

  for (const std::string& name : difference->surplus)
    CO_TRY(co_await orderInArea([&](auto o) { o.setRemoveFile(name); }));
  for (const Mirror::Missing& file : difference->missing) {
    for (uint64_t offset = file.from; offset < file.to; offset += Mirror::kPartBytes) {
      const uint64_t bytes = std::min(Mirror::kPartBytes, file.to - offset);
      Result<std::string> part;
      co_await offloaded(term_.env.reactor, [&] { part = mirror.read(file.name, offset, bytes); });
      if (!part && !file.recent && part.error().code != Errc::kNotFound) {
        skipped_.insert(file.name);
        skippedUntil_ = term_.env.reactor.now() + kBulkTimeout;
      }
      if (!part) co_return unreadable(part.error());
      if (part->size() != bytes) co_return false;  // the file was cut meanwhile
      CO_TRY(co_await orderInArea(
          [&](auto o) {
            auto write = o.initWriteFile();
            write.setName(file.name);
            write.setOffset(offset);
            write.setReplace(file.from == 0);
            write.setLast(offset + bytes == file.to);
          },
          std::move(*part)));
    }
  }
  co_return difference->missing.empty() && difference->surplus.empty();
}

}  // namespace cairn::mds

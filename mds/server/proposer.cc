#include "mds/server/proposer.h"

#include <algorithm>
#include <deque>

#include "common/logging/log.h"

namespace cairn::mds {
namespace {
// If the clock is set back by at most this much, command times stand still until it catches up.
constexpr Duration kLongestStandstill = 1min;
}  // namespace

Proposer::Proposer(Env& env, StateMachine& state, Observer observer, AfterGroup afterGroup)
    : env_(env),
      state_(state),
      observer_(std::move(observer)),
      afterGroup_(std::move(afterGroup)) {}

void Proposer::fatal(const Error& error) {
  if (failed_) return;
  failed_ = true;
  if (onFatal) onFatal(error);
}

Result<void> Proposer::onCommitted(LogIndex first, std::span<const Bytes> commands) {
  std::deque<FlatReader> messages;  // they do not move
  std::vector<schema::Command::Reader> readers;
  readers.reserve(commands.size());
  try {
    for (Bytes bytes : commands)
      readers.push_back(messages.emplace_back(bytes).root<schema::Command>());
    auto applied = state_.apply(first, readers);
    TRY(applied);
    for (size_t i = 0; i < readers.size(); ++i) {
      observer_(readers[i], (*applied)[i]);
      if (auto it = waiting_.find(readers[i].getRandom()); it != waiting_.end())
        *it->second.result = std::move((*applied)[i]);
      else  // replayed, or from another server
        lastTimeNs_ = readers[i].getTimeNs();
    }
  } catch (const kj::Exception& e) {
    return fail(Errc::kCorrupt,
                "command " + std::to_string(first.value) +
                    " or one of the next is not readable: " + e.getDescription().cStr());
  }
  afterGroup_();
  return {};
}

Task<Result<std::string>> Proposer::propose(Draft draft) {
  CAIRN_ASSERT(log_ != nullptr, "commands are proposed once the log is there");
  // The caller may have taken a failed read for a missing record, and so have recalled no lease. If
  // its command were logged, the next start would execute it.
  if (const auto& failure = state_.failure()) fatal(*failure);
  if (failed_) co_return fail(Errc::kUnavailable, "this metadata server is stopping");
  auto command = draft.command();
  uint64_t random = env_.random.next();
  while (random == 0 || waiting_.contains(random)) random = env_.random.next();
  const WallNs now = env_.reactor.wallNow();
  if (const Duration behind(lastTimeNs_ - now); behind > kLongestStandstill) {
    env_.log.warning("the clock was set back; earlier changes keep their later times",
                     {{"seconds", behind / 1s}});
    lastTimeNs_ = now;
  }
  lastTimeNs_ = std::max(lastTimeNs_, now);
  command.setTimeNs(lastTimeNs_);
  command.setRandom(random);
  command.setRules(kCommandRules);
  auto record = draft.finish(env_.buffers);
  CO_TRY(record);
  ++proposed_;
  Applied applied;
  waiting_.emplace(random, Waiting{&applied, env_.reactor.now()});
  auto index = co_await log_->append(std::move(*record));
  waiting_.erase(random);
  if (!index) {
    const Errc code = index.error().code;
    // These errors leave the log intact. After any other, only recovery can tell its contents.
    const bool harmless =
        code == Errc::kTooBig || code == Errc::kCanceled || code == Errc::kUnavailable;
    if (!harmless) {
      fatal(index.error());
      co_return fail(Errc::kUnavailable, "this metadata server is stopping");
    }
    co_return fail(index.error());
  }
  if (applied.code != Errc::kOk) co_return fail(applied.code, std::move(applied.detail));
  co_return std::move(applied.reply);
}

Duration Proposer::longestWait() const {
  const TimePoint now = env_.reactor.now();
  TimePoint oldest = now;
  for (const auto& [random, waiting] : waiting_) oldest = std::min(oldest, waiting.since);
  return now - oldest;
}

Result<void> applyCommands(Env& env, StateMachine& state, LogIndex first,
                           std::span<const Bytes> commands) {
  return Proposer(env, state, [](auto, const auto&) {}, [] {}).onCommitted(first, commands);
}

}  // namespace cairn::mds

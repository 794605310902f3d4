#include "tools/gateway/redis_session.h"

#include <deque>

#include "tools/gateway/client_text.h"
#include "tools/gateway/token.h"

namespace cairn::gateway {

namespace {

constexpr size_t kMaxRedisRequestBytes = 8 * kMiB, kMaxBytesBeforeAuth = 4 * kKiB;
constexpr size_t kRequestsAtOnce = 100;
// Clients choose their commands by this version. The commands here behave as in that release.
constexpr std::string_view kRedisVersion = "7.0.0";
constexpr const char* kNoAuth = "NOAUTH Authentication required.";

const RedisCommand* wellFormed(const RedisWords& words) {
  const RedisCommand* c = findRedisCommand(words[0]);
  return c != nullptr && words.size() >= c->minWords && words.size() <= c->maxWords ? c : nullptr;
}

std::string notUnderstood(const RedisWords& words) {
  if (findRedisCommand(words[0]) != nullptr)
    return "ERR wrong number of arguments for '" + words[0] + "' command";
  return "ERR unknown command '" + words[0].substr(0, 40) +
         "', or not with these arguments or at this point: cairn-kv(7) lists the commands";
}

}  // namespace

Task<std::string> RedisSession::answer(std::string_view& in) {
  for (size_t taken = 0; taken < kRequestsAtOnce && !ended_ && out_.bytes.size() < kMiB; ++taken) {
    auto request =
        takeRedisRequest(in, authenticated_ ? kMaxRedisRequestBytes : kMaxBytesBeforeAuth);
    if (!request) {
      co_await runPending();
      out_.error(authenticated_ ? "ERR Protocol error: " + request.error().message : kNoAuth);
      ended_ = true;
    }
    if (!request || !*request) break;
    RedisWords& words = **request;
    if (words.empty()) continue;
    if (const RedisCommand* command = wellFormed(words); command && authenticated_ && !multi_) {
      pending_.push_back({command, std::move(words)});
      continue;
    }
    co_await runPending();
    const std::string error = co_await control(std::move(words));
    if (!error.empty()) out_.error(error);
  }
  co_await runPending();
  co_return std::exchange(out_.bytes, {});
}

Task<void> RedisSession::runPending() {
  if (pending_.empty()) co_return;
  const auto calls = std::exchange(pending_, {});
  const auto together = co_await runCalls(calls, false);
  if (together) co_return;
  // A view that refuses changes can still be read.
  const Errc code = together.error().code;
  const bool refused = code == Errc::kNoSpace || code == Errc::kQuota || code == Errc::kReadOnly;
  for (const Call& call : calls) {
    auto done = together;
    if (refused && !call.command->writes) done = co_await runCalls({&call, 1}, false);
    if (!done) out_.error("ERR " + textForClient(done.error()));
  }
}

Task<Result<void>> RedisSession::runCalls(std::span<const Call> calls, bool exec) {
  const bool writes = std::ranges::any_of(calls, [](const Call& c) { return c.command->writes; });
  RedisReplies replies{out_.resp3};
  // Each command counts as one operation that lasts as long as the transaction.
  std::deque<OpTimer> timers;
  while (timers.size() < calls.size()) timers.emplace_back(commands_, clock_);
  CO_TRY(co_await views_.run(database_, writes, [&](Keys& keys, uint64_t generation) {
    return step(keys, generation, calls, exec, replies);
  }));
  for (OpTimer& timer : timers) timer.ok();
  out_.bytes += replies.bytes;
  co_return {};
}

Task<Result<void>> RedisSession::step(Keys& keys, uint64_t generation, std::span<const Call> calls,
                                      bool exec, RedisReplies& out) {
  out.bytes.clear();  // a step that only reads can run again
  if (exec) {
    for (const auto& [key, seen] : watched_) {
      auto info = co_await keys.find(key);
      CO_TRY(info);
      if (generation == seen.generation && *info == seen.info) continue;
      out.nullArray();
      co_return {};
    }
    out.array(calls.size());
  }
  for (const Call& call : calls) {
    const size_t before = out.bytes.size();
    auto done = co_await call.command->run(keys, call.words, out);
    CO_TRY(keys.transaction.checkSize());
    if (done) continue;
    if (done.error().code != Errc::kInvalid && done.error().code != Errc::kTooBig) co_return done;
    out.bytes.resize(before);
    out.error("ERR " + done.error().message);
  }
  co_return {};
}

Task<std::string> RedisSession::control(RedisWords words) {
  const std::string name = words[0];
  if (name == "QUIT") {
    ended_ = true;
  } else if (multi_) {
    co_return co_await inMulti(std::move(words));
  } else if (name == "HELLO") {
    co_return hello(words);
  } else if (name == "AUTH" && (words.size() == 2 || words.size() == 3)) {
    std::string error = authenticate(words.size() == 3 ? words[1] : "default", words.back());
    if (!error.empty()) co_return error;
  } else if (!authenticated_) {
    co_return kNoAuth;
  } else if (name == "SELECT" && words.size() == 2 && watched_.empty()) {
    const auto number = static_cast<size_t>(parseRedisInteger(words[1]).value_or(-1));
    if (number >= views_.size()) co_return "ERR DB index is out of range: see gateway.redis_views";
    database_ = number;
  } else if (name == "MULTI") {
    multi_ = Multi{};
  } else if (name == "EXEC" || name == "DISCARD") {
    co_return "ERR " + name + " without MULTI";
  } else if (name == "WATCH" && words.size() > 1) {
    auto done = co_await views_.run(database_, false, [&](Keys& keys, uint64_t generation) {
      return watch(keys, generation, words);
    });
    if (!done) co_return "ERR " + textForClient(done.error());
  } else if (name == "UNWATCH") {
    watched_.clear();
  } else {
    co_return describeServer(words);
  }
  out_.status("OK");
  co_return "";
}

Task<Result<void>> RedisSession::watch(Keys& keys, uint64_t generation, const RedisWords& words) {
  for (size_t i = 1; i < words.size(); ++i) {
    if (watched_.size() == kMaxRedisWords) co_return fail(Errc::kTooBig, "too many watched keys");
    CO_TRY(client::views::kv::checkKeyValue(words[i], ""));
    auto info = co_await keys.find(words[i]);
    CO_TRY(info);
    watched_.emplace(words[i], Watch{generation, *info});
  }
  co_return {};
}

Task<std::string> RedisSession::inMulti(RedisWords words) {
  if (words[0] != "EXEC" && words[0] != "DISCARD") {
    const RedisCommand* command = wellFormed(words);
    for (const std::string& word : words) multi_->bytes += sizeof word + word.size();
    if (command == nullptr || multi_->bytes > kMaxRedisRequestBytes) {
      multi_->refused = true;
      co_return command == nullptr ? notUnderstood(words) : "ERR the transaction exceeds 8 MiB";
    }
    multi_->calls.push_back({command, std::move(words)});
    out_.status("QUEUED");
    co_return "";
  }
  std::string error;
  if (words[0] == "DISCARD")
    out_.status("OK");
  else if (multi_->refused)
    error = "EXECABORT the transaction is discarded, because one of its commands was refused";
  else if (const auto done = co_await runCalls(multi_->calls, true); !done)
    error = "ERR " + textForClient(done.error());
  multi_.reset();
  watched_.clear();
  co_return error;
}

std::string RedisSession::authenticate(std::string_view user, const std::string& password) {
  if (!admits("Bearer " + password, token_) || user != "default")
    return "WRONGPASS the user is 'default', and the password is in the file gateway.token";
  authenticated_ = true;
  return "";
}

// HELLO [VERSION [AUTH USER PASSWORD] [SETNAME NAME]]
std::string RedisSession::hello(const RedisWords& words) {
  if (words.size() > 1 && words[1] != "2" && words[1] != "3")
    return "NOPROTO the versions of the protocol are 2 and 3";
  for (size_t i = 2; i < words.size(); i += 2) {
    if (upperCase(words[i]) == "SETNAME" && i + 1 < words.size()) continue;
    if (upperCase(words[i]) != "AUTH" || i + 2 >= words.size()) return "ERR syntax error";
    if (std::string error = authenticate(words[i + 1], words[i + 2]); !error.empty()) return error;
    ++i;
  }
  if (!authenticated_) return kNoAuth;
  if (words.size() > 1) out_.resp3 = words[1] == "3";
  out_.map(7);
  for (const char* word : {"server", "cairn", "mode", "standalone", "role", "master", "version"})
    out_.bulk(word);
  out_.bulk(kRedisVersion);
  out_.bulk("proto");
  out_.integer(out_.resp3 ? 3 : 2);
  out_.bulk("id");
  out_.integer(0);
  out_.bulk("modules");
  out_.array(0);
  return "";
}

// The commands that client libraries and tools send when they connect.
std::string RedisSession::describeServer(const RedisWords& words) {
  const std::string command = words[0] + " " + upperCase(words.size() > 1 ? words[1] : "");
  if (words[0] == "INFO") {
    out_.bulk("# Server\r\nserver_name:cairn\r\nredis_version:" + std::string(kRedisVersion) +
              "\r\nredis_mode:standalone\r\nrole:master\r\nloading:0\r\n");
  } else if (command == "CLIENT SETNAME" || command == "CLIENT SETINFO") {
    out_.status("OK");
  } else if (command == "CONFIG GET" && words.size() == 3) {
    const std::map<std::string, std::string> settings = {
        {"appendonly", "yes"},
        {"appendfsync", "always"},
        {"databases", std::to_string(views_.size())},
        {"save", ""}};
    out_.map(settings.count(words[2]));
    if (const auto setting = settings.find(words[2]); setting != settings.end()) {
      out_.bulk(setting->first);
      out_.bulk(setting->second);
    }
  } else {
    return notUnderstood(words);
  }
  return "";
}

}  // namespace cairn::gateway

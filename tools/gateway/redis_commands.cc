#include "tools/gateway/redis_commands.h"

#include <re2/re2.h>

#include "client/views/kv/names.h"

namespace cairn::gateway {

namespace {

namespace kv = client::views::kv;
using Done = Task<Result<void>>;

constexpr size_t kMaxReplyBytes = 128 * kMiB;

// Client libraries match the texts of these errors.
std::unexpected<Error> syntaxError() {
  return fail(Errc::kInvalid, "syntax error");
}
Result<int64_t> integerIn(std::string_view word) {
  if (const auto number = parseRedisInteger(word)) return *number;
  return fail(Errc::kInvalid, "value is not an integer or out of range");
}

Result<void> checkReplySize(size_t bytes) {
  if (bytes <= kMaxReplyBytes) return {};
  return fail(Errc::kTooBig, "the reply is larger than 128 MiB: ask for fewer keys");
}

// `form` is a command or an option: the prefix P means milliseconds, the suffix AT a Unix time.
Result<uint64_t> expiryMs(std::string_view form, std::string_view word, uint64_t nowMs) {
  auto count = integerIn(word);
  TRY(count);
  const uint64_t unitMs = form.starts_with('P') ? 1 : 1000;
  if (std::cmp_greater(*count, kv::kMaxTtlMs / unitMs) || (*count <= 0 && !form.contains("EXPIRE")))
    return fail(Errc::kInvalid, "invalid expire time");
  if (*count <= 0) return nowMs;
  return (form.ends_with("AT") ? 0 : nowMs) + static_cast<uint64_t>(*count) * unitMs;
}

// ---- Values ----

// GET, MGET, GETDEL
Done getValues(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  if (words[0] == "MGET") out.array(words.size() - 1);
  for (size_t i = 1; i < words.size(); ++i) {
    auto value = co_await keys.value(words[i]);
    CO_TRY(value);
    out.bulk(*value);
    CO_TRY(checkReplySize(out.bytes.size()));
  }
  if (words[0] == "GETDEL") CO_TRY(co_await keys.remove(words[1]));
  co_return {};
}

struct SetOptions {
  std::string condition;  // NX, XX or IFEQ
  std::string_view equalTo;
  bool returnsOld = false;
  std::optional<uint64_t> expiresMs = 0;  // null: KEEPTTL
};

Result<SetOptions> setOptionsIn(const RedisWords& words, uint64_t nowMs) {
  SetOptions options;
  for (size_t i = 3; i < words.size(); ++i) {
    const std::string option = upperCase(words[i]);
    const bool hasArgument = i + 1 < words.size(), noExpiry = options.expiresMs == 0u;
    if (options.condition.empty() &&
        (option == "NX" || option == "XX" || (option == "IFEQ" && hasArgument))) {
      options.condition = option;
      if (option == "IFEQ") options.equalTo = words[++i];
    } else if (option == "GET") {
      options.returnsOld = true;
    } else if (noExpiry && option == "KEEPTTL") {
      options.expiresMs.reset();
    } else if (noExpiry && hasArgument &&
               (option == "EX" || option == "PX" || option == "EXAT" || option == "PXAT")) {
      auto at = expiryMs(option, words[++i], nowMs);
      TRY(at);
      options.expiresMs = *at;
    } else {
      return syntaxError();
    }
  }
  return options;
}

// SET, SETNX, GETSET
Done setValue(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  const uint64_t nowMs = keys.transaction.nowMs();
  auto options = setOptionsIn(words, nowMs);
  CO_TRY(options);
  auto& [condition, equalTo, returnsOld, expiresMs] = *options;
  if (words[0] == "SETNX") condition = "NX";
  if (words[0] == "GETSET") returnsOld = true;
  Result<std::optional<std::string>> old;
  if (returnsOld || !condition.empty()) old = co_await keys.value(words[1]);
  CO_TRY(old);
  if (returnsOld) CO_TRY(checkReplySize(out.bytes.size()));
  const bool holds =
      condition.empty() ||
      (condition == "IFEQ" ? *old == equalTo : old->has_value() == (condition == "XX"));
  if (holds && expiresMs > 0u && expiresMs <= nowMs)
    CO_TRY(co_await keys.remove(words[1]));
  else if (holds)
    CO_TRY(co_await keys.put(words[1], words[2], expiresMs));
  if (words[0] == "SETNX")
    out.integer(holds);
  else if (returnsOld || !holds)
    out.bulk(returnsOld ? *old : std::nullopt);
  else
    out.status("OK");
  co_return {};
}

// SETEX, PSETEX
Done setExpiring(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  auto at = expiryMs(words[0], words[2], keys.transaction.nowMs());
  CO_TRY(at);
  CO_TRY(co_await keys.put(words[1], words[3], *at));
  out.status("OK");
  co_return {};
}

Done setSeveral(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  if (words.size() % 2 == 0)
    co_return fail(Errc::kInvalid, "wrong number of arguments for 'mset' command");
  for (size_t i = 1; i < words.size(); i += 2) CO_TRY(kv::checkKeyValue(words[i], words[i + 1]));
  for (size_t i = 1; i < words.size(); i += 2) CO_TRY(co_await keys.put(words[i], words[i + 1], 0));
  out.status("OK");
  co_return {};
}

// INCR, INCRBY, DECR, DECRBY
Done addToValue(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  auto step = integerIn(words.size() > 2 ? words[2] : "1");
  CO_TRY(step);
  auto value = co_await keys.value(words[1]);
  CO_TRY(value);
  auto old = integerIn(value->value_or("0"));
  CO_TRY(old);
  int64_t sum = 0;
  if (words[0].starts_with("INCR") ? __builtin_add_overflow(*old, *step, &sum)
                                   : __builtin_sub_overflow(*old, *step, &sum))
    co_return fail(Errc::kInvalid, "increment or decrement would overflow");
  CO_TRY(co_await keys.put(words[1], std::to_string(sum), std::nullopt));
  out.integer(sum);
  co_return {};
}

// ---- Keys ----

// EXISTS, DEL, UNLINK
Done countOrRemove(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  int64_t count = 0;
  for (size_t i = 1; i < words.size(); ++i) {
    auto info = co_await keys.find(words[i]);
    CO_TRY(info);
    count += info->exists();
    if (words[0] != "EXISTS") CO_TRY(co_await keys.remove(words[i]));
  }
  out.integer(count);
  co_return {};
}

Done removeIfEqual(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  auto value = co_await keys.value(words[1]);
  CO_TRY(value);
  if (*value == words[2]) CO_TRY(co_await keys.remove(words[1]));
  out.integer(*value == words[2]);
  co_return {};
}

// EXPIRE, PEXPIRE, EXPIREAT, PEXPIREAT
Done setKeyExpiry(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  auto at = expiryMs(words[0], words[2], keys.transaction.nowMs());
  CO_TRY(at);
  auto info = co_await keys.find(words[1]);
  CO_TRY(info);
  const uint64_t oldMs = info->expiresMs == 0 ? UINT64_MAX : info->expiresMs;
  const std::map<std::string, bool> conditions = {{"NX", info->expiresMs == 0},
                                                  {"XX", info->expiresMs != 0},
                                                  {"GT", *at > oldMs},
                                                  {"LT", *at < oldMs}};
  bool holds = info->exists();
  for (size_t i = 3; i < words.size(); ++i) {
    const auto condition = conditions.find(upperCase(words[i]));
    if (condition == conditions.end()) co_return syntaxError();
    holds = holds && condition->second;
  }
  if (holds && *at <= keys.transaction.nowMs())
    CO_TRY(co_await keys.remove(words[1]));
  else if (holds)
    CO_TRY(co_await keys.setExpiry(words[1], *at));
  out.integer(holds);
  co_return {};
}

Done persistKey(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  auto info = co_await keys.find(words[1]);
  CO_TRY(info);
  if (info->expiresMs != 0) CO_TRY(co_await keys.setExpiry(words[1], 0));
  out.integer(info->expiresMs != 0);
  co_return {};
}

// TYPE, STRLEN, CAIRN.VERSION, TTL, PTTL
Done describeKey(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  auto info = co_await keys.find(words[1]);
  CO_TRY(info);
  const uint64_t nowMs = keys.transaction.nowMs();
  const auto leftMs = static_cast<int64_t>(std::max(info->expiresMs, nowMs) - nowMs);
  if (words[0] == "TYPE")
    out.status(info->exists() ? "string" : "none");
  else if (!words[0].ends_with("TTL"))
    out.integer(static_cast<int64_t>(words[0] == "STRLEN" ? info->sizeBytes : info->version));
  else if (info->expiresMs == 0)
    out.integer(info->exists() ? -1 : -2);
  else
    out.integer(words[0] == "PTTL" ? leftMs : (leftMs + 500) / 1000);
  co_return {};
}

// ---- Listings ----

std::string globAsRegex(std::string_view glob) {
  std::string regex = "(?s)";
  bool inSet = false;
  for (size_t i = 0; i < glob.size(); ++i) {
    const char c = glob[i];
    if (c == (inSet ? ']' : '[')) {
      regex += c;
      inSet = !inSet;
    } else if (inSet && (c == '-' || c == '^')) {
      regex += c;
    } else if (!inSet && (c == '*' || c == '?')) {
      regex += c == '*' ? ".*" : ".";
    } else {
      if (c == '\\' && i + 1 < glob.size()) ++i;
      regex += RE2::QuoteMeta({&glob[i], 1});
    }
  }
  return regex;
}

Result<void> replyMatching(std::vector<std::string> keys, std::string_view glob,
                           RedisReplies& out) {
  RE2::Options options(RE2::Latin1);
  options.set_log_errors(false);
  const RE2 pattern(globAsRegex(glob.substr(0, kKiB)), options);
  if (!pattern.ok() || glob.size() > kKiB)
    return fail(Errc::kInvalid, "the pattern has a wrong [set], or more than 1024 bytes");
  std::erase_if(keys, [&](const std::string& key) { return !RE2::FullMatch(key, pattern); });
  out.array(keys.size());
  for (const std::string& key : keys) out.bulk(key);
  return checkReplySize(out.bytes.size());
}

constexpr size_t kMaxListedKeys = 100'000;

Done scanKeys(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  const auto cursor = kv::parseUnsigned(words[1]);
  if (!cursor) co_return fail(Errc::kInvalid, "invalid cursor");
  std::map<std::string, std::string> options = {
      {"MATCH", "*"}, {"COUNT", "10"}, {"TYPE", "string"}};
  for (size_t i = 2; i < words.size(); i += 2) {
    const auto option = options.find(upperCase(words[i]));
    if (option == options.end() || i + 1 == words.size()) co_return syntaxError();
    option->second = words[i + 1];
  }
  auto count = integerIn(options["COUNT"]);
  CO_TRY(count);
  if (*count < 1) co_return syntaxError();
  auto page = co_await keys.page(*cursor, std::min<uint64_t>(*count, kMaxListedKeys));
  CO_TRY(page);
  if (upperCase(options["TYPE"]) != "STRING") page->keys.clear();
  out.array(2);
  out.bulk(std::to_string(page->cursor));
  co_return replyMatching(std::move(page->keys), options["MATCH"], out);
}

Done listKeys(kv::Keys& keys, const RedisWords& words, RedisReplies& out) {
  if (keys.count() > kMaxListedKeys)
    co_return fail(Errc::kTooBig, "the view has more than 100000 keys: use SCAN");
  auto page = co_await keys.page(0, kMaxListedKeys);
  CO_TRY(page);
  co_return replyMatching(std::move(page->keys), words[1], out);
}

Done countKeys(kv::Keys& keys, const RedisWords&, RedisReplies& out) {
  out.integer(static_cast<int64_t>(keys.count()));
  co_return {};
}

// PING, ECHO. They pass through the view, so an answer shows that it can be read.
Done echoWord(kv::Keys&, const RedisWords& words, RedisReplies& out) {
  words.size() == 1 ? out.status("PONG") : out.bulk(words[1]);
  co_return {};
}

constexpr size_t kAny = kMaxRedisWords;
constexpr RedisCommand kRedisCommands[] = {
    {"CAIRN.VERSION", 2, 2, false, describeKey},
    {"DBSIZE", 1, 1, false, countKeys},
    {"DECR", 2, 2, true, addToValue},
    {"DECRBY", 3, 3, true, addToValue},
    {"DEL", 2, kAny, true, countOrRemove},
    {"DELIFEQ", 3, 3, true, removeIfEqual},
    {"ECHO", 2, 2, false, echoWord},
    {"EXISTS", 2, kAny, false, countOrRemove},
    {"EXPIRE", 3, 5, true, setKeyExpiry},
    {"EXPIREAT", 3, 5, true, setKeyExpiry},
    {"GET", 2, 2, false, getValues},
    {"GETDEL", 2, 2, true, getValues},
    {"GETSET", 3, 3, true, setValue},
    {"INCR", 2, 2, true, addToValue},
    {"INCRBY", 3, 3, true, addToValue},
    {"KEYS", 2, 2, false, listKeys},
    {"MGET", 2, kAny, false, getValues},
    {"MSET", 3, kAny, true, setSeveral},
    {"PERSIST", 2, 2, true, persistKey},
    {"PEXPIRE", 3, 5, true, setKeyExpiry},
    {"PEXPIREAT", 3, 5, true, setKeyExpiry},
    {"PING", 1, 2, false, echoWord},
    {"PSETEX", 4, 4, true, setExpiring},
    {"PTTL", 2, 2, false, describeKey},
    {"SCAN", 2, kAny, false, scanKeys},
    {"SET", 3, kAny, true, setValue},
    {"SETEX", 4, 4, true, setExpiring},
    {"SETNX", 3, 3, true, setValue},
    {"STRLEN", 2, 2, false, describeKey},
    {"TTL", 2, 2, false, describeKey},
    {"TYPE", 2, 2, false, describeKey},
    {"UNLINK", 2, kAny, true, countOrRemove},
};
static_assert(std::ranges::is_sorted(kRedisCommands, {}, &RedisCommand::name));

}  // namespace

const RedisCommand* findRedisCommand(std::string_view name) {
  const auto* found = std::ranges::lower_bound(kRedisCommands, name, {}, &RedisCommand::name);
  return found != std::end(kRedisCommands) && found->name == name ? found : nullptr;
}

}  // namespace cairn::gateway

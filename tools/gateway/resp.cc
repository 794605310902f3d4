#include "tools/gateway/resp.h"

#include <algorithm>
#include <charconv>

#include "common/base/text.h"

namespace cairn::gateway {

namespace {

using WordViews = std::vector<std::string_view>;

std::optional<std::string_view> takeRespLine(std::string_view& in) {
  const size_t end = in.find('\n');
  if (end == std::string_view::npos) return std::nullopt;
  std::string_view line = in.substr(0, end);
  in.remove_prefix(end + 1);
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

Result<size_t> respLength(std::string_view line, char type, size_t max, const char* unit) {
  const auto length = line.starts_with(type) ? parseRedisInteger(line.substr(1)) : std::nullopt;
  if (length.value_or(-1) < 0)
    return fail(Errc::kInvalid, std::string("expected '") + type + "' and a length");
  if (std::cmp_greater(*length, max))
    return fail(Errc::kInvalid, "a request has at most " + std::to_string(max) + " " + unit);
  return *length;
}

// False if the request is not complete.
Result<bool> takeWords(std::string_view& in, size_t maxBytes, WordViews& words) {
  auto first = takeRespLine(in);
  if (!first) return false;
  if (!first->starts_with('*')) {
    if (first->find_first_of("\"'") != std::string_view::npos)
      return fail(Errc::kInvalid, "an inline request cannot have quotes: send an array");
    for (size_t at = 0; (at = first->find_first_not_of(" \t", at)) != std::string_view::npos;) {
      at += words.emplace_back(first->substr(at, first->find_first_of(" \t", at) - at)).size();
      if (words.size() > kMaxRedisWords) return fail(Errc::kInvalid, "the line has too many words");
    }
    return true;
  }
  auto count = respLength(*first, '*', kMaxRedisWords, "words");
  TRY(count);
  while (words.size() < *count) {
    const auto head = takeRespLine(in);
    if (!head) return false;
    auto length = respLength(*head, '$', maxBytes, "bytes");
    TRY(length);
    if (in.size() < *length + 2) return false;
    if (in.substr(*length, 2) != "\r\n")
      return fail(Errc::kInvalid, "a bulk string does not end at its length");
    words.push_back(in.substr(0, *length));
    in.remove_prefix(*length + 2);
  }
  return true;
}

}  // namespace

Result<std::optional<RedisWords>> takeRedisRequest(std::string_view& in, size_t maxBytes) {
  std::string_view rest = in.substr(0, maxBytes);
  WordViews views;
  auto complete = takeWords(rest, maxBytes, views);
  TRY(complete);
  if (!*complete && in.size() >= maxBytes)
    return fail(Errc::kInvalid, "a request has at most " + std::to_string(maxBytes) + " bytes");
  if (!*complete) return std::nullopt;
  in.remove_prefix(static_cast<size_t>(rest.data() - in.data()));
  RedisWords words(views.begin(), views.end());
  if (!words.empty()) words[0] = upperCase(words[0]);
  return words;
}

std::optional<int64_t> parseRedisInteger(std::string_view text) {
  int64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  if (error != std::errc{} || std::to_string(number) != text) return std::nullopt;
  return number;
}

std::string upperCase(std::string_view text) {
  std::string upper(text);
  for (char& c : upper)
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  return upper;
}

void RedisReplies::error(std::string_view text) {
  line('-', printable(text));
}

void RedisReplies::bulk(std::optional<std::string_view> value) {
  if (!value) return resp3 ? line('_', "") : line('$', "-1");
  line('$', std::to_string(value->size()));
  bytes.append(*value).append("\r\n");
}

}  // namespace cairn::gateway

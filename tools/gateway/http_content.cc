#include "tools/gateway/http_content.h"

#include <algorithm>

#include "common/base/text.h"

namespace cairn::gateway {

constexpr const char* kHttpDate = "%a, %d %b %Y %H:%M:%S GMT";

std::vector<std::string> split(std::string_view text, char at) {
  std::vector<std::string> pieces;
  for (size_t end; (end = text.find(at)) != text.npos; text.remove_prefix(end + 1))
    pieces.emplace_back(text.substr(0, end));
  pieces.emplace_back(text);
  return pieces;
}

std::optional<HttpFields> parseQuery(std::string_view query) {
  HttpFields parameters;
  for (std::string& pair : split(query, '&')) {
    if (pair.empty()) continue;
    std::ranges::replace(pair, '+', ' ');
    const size_t equals = pair.find('=');
    auto name = percentDecoded(pair.substr(0, equals));
    auto value = percentDecoded(equals == pair.npos ? "" : pair.substr(equals + 1));
    if (!name || !value) return std::nullopt;
    parameters.push_back({std::move(*name), std::move(*value)});
  }
  return parameters;
}

std::string xmlEscaped(std::string_view text) {
  const auto plain = [](char c) {
    return c >= ' ' && c <= '~' && c != '&' && c != '<' && c != '>';
  };
  if (std::ranges::all_of(text, plain)) return std::string(text);
  std::string out;
  for (const char c : closestUtf8(text)) {
    if (c == '&')
      out += "&amp;";
    else if (c == '<')
      out += "&lt;";
    else if (c == '>')
      out += "&gt;";
    else if (static_cast<unsigned char>(c) < ' ')
      out += "&#x" + toHex({&c, 1}) + ";";
    else
      out += c;
  }
  return out;
}

std::string formatTime(time_t seconds, const char* format) {
  tm parts{};
  ::gmtime_r(&seconds, &parts);
  char out[64];
  return {out, std::strftime(out, sizeof out, format, &parts)};
}

std::optional<int64_t> parseTime(std::string_view text, const char* format) {
  const std::string terminated(text);
  tm parts{};
  const char* end = ::strptime(terminated.c_str(), format, &parts);
  if (end != terminated.c_str() + terminated.size()) return std::nullopt;
  return ::timegm(&parts);
}

std::string httpDate(WallNs time) {
  return formatTime(time / kSecondNs, kHttpDate);
}

std::optional<int64_t> parseHttpDate(std::string_view text) {
  return parseTime(text, kHttpDate);
}

std::optional<ByteRange> requestedRange(std::string_view header, uint64_t size) {
  constexpr std::string_view kUnit = "bytes=";
  const size_t dash = header.find('-');
  if (!header.starts_with(kUnit) || dash == header.npos) return std::nullopt;
  const std::string_view from = header.substr(kUnit.size(), dash - kUnit.size());
  const std::string_view to = header.substr(dash + 1);
  auto first = wholeNumber(from), last = wholeNumber(to);
  if (from.empty() && last)  // "-N" means the last N bytes
    first = size - std::min(size, *std::exchange(last, UINT64_MAX));
  if (to.empty()) last = UINT64_MAX;
  if (!first || !last || *last < *first) return std::nullopt;
  if (*first >= size) return ByteRange{};
  return ByteRange{*first, std::min(*last, size - 1) - *first + 1};
}

bool rangeApplies(const HttpFields& fields, const std::string& etag, WallNs modifiedNs) {
  const std::string_view version = valueOf(fields, "if-range");
  return version.empty() || version == '"' + etag + '"' || version == httpDate(modifiedNs);
}

HttpField contentRange(ByteRange range, uint64_t size) {
  const std::string bytes = range.length == 0 ? "*"
                                              : std::to_string(range.offset) + "-" +
                                                    std::to_string(range.offset + range.length - 1);
  return {"Content-Range", "bytes " + bytes + "/" + std::to_string(size)};
}

bool listsEtag(std::string_view header, std::string_view etag) {
  return std::ranges::any_of(split(header, ','), [etag](std::string one) {
    std::erase(one, '"');
    const std::string_view bare = withoutBlanks(one);
    return bare == "*" || bare == etag;
  });
}

// The order of the tests follows RFC 9110, section 13.2.2.
Verdict testConditions(const HttpFields& fields, std::string_view etag, WallNs modifiedNs,
                       const std::string& prefix) {
  const auto header = [&](const char* name) { return valueOf(fields, prefix + name); };
  const int64_t modified = modifiedNs / kSecondNs;
  if (header("if-match").empty()
          ? modified > parseHttpDate(header("if-unmodified-since")).value_or(modified)
          : !listsEtag(header("if-match"), etag))
    return Verdict::kFailed;
  const bool differs =
      header("if-none-match").empty()
          ? modified > parseHttpDate(header("if-modified-since")).value_or(modified - 1)
          : !listsEtag(header("if-none-match"), etag);
  return differs ? Verdict::kMet : Verdict::kNotModified;
}

std::string_view typeOfName(std::string_view name) {
  static constexpr std::string_view kTypes[][2] = {
      {".atom", "application/atom+xml"},
      {".avif", "image/avif"},
      {".css", "text/css"},
      {".csv", "text/csv"},
      {".gif", "image/gif"},
      {".htm", "text/html"},
      {".html", "text/html"},
      {".ico", "image/vnd.microsoft.icon"},
      {".ics", "text/calendar"},
      {".jpeg", "image/jpeg"},
      {".jpg", "image/jpeg"},
      {".js", "text/javascript"},
      {".json", "application/json"},
      {".m3u8", "application/vnd.apple.mpegurl"},
      {".md", "text/markdown"},
      {".mjs", "text/javascript"},
      {".mp3", "audio/mpeg"},
      {".mp4", "video/mp4"},
      {".ogg", "audio/ogg"},
      {".otf", "font/otf"},
      {".pdf", "application/pdf"},
      {".png", "image/png"},
      {".rss", "application/rss+xml"},
      {".svg", "image/svg+xml"},
      {".ttf", "font/ttf"},
      {".txt", "text/plain"},
      {".vtt", "text/vtt"},
      {".wasm", "application/wasm"},
      {".wav", "audio/wav"},
      {".webm", "video/webm"},
      {".webmanifest", "application/manifest+json"},
      {".webp", "image/webp"},
      {".woff", "font/woff"},
      {".woff2", "font/woff2"},
      {".xhtml", "application/xhtml+xml"},
      {".xml", "application/xml"},
      {".xsl", "application/xml"},
      {".zip", "application/zip"},
  };
  const std::string lower = lowerCase(name);
  for (const auto& [ending, type] : kTypes)
    if (lower.ends_with(ending)) return type;
  return {};
}

}  // namespace cairn::gateway

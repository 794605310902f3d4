// The parts of HTTP that describe a file (RFC 9110): dates, ranges, conditions and content types.
// An ETag is always passed without its quotes. Pure; any thread.
#pragma once

#include <ctime>

#include "tools/gateway/http_input.h"

namespace cairn::gateway {

inline constexpr WallNs kSecondNs = 1'000'000'000;

// Splitting "a//b" at '/' gives "a", "" and "b". Splitting "" gives one empty piece.
std::vector<std::string> split(std::string_view text, char at);
// Decodes "a=1&b=2". Fails if a '%' is not followed by two hexadecimal digits.
std::optional<HttpFields> parseQuery(std::string_view query);
// Escapes the text of an XML or HTML element.
std::string xmlEscaped(std::string_view text);

// These two use seconds since 1970, UTC, and the formats of strftime(3).
std::string formatTime(time_t seconds, const char* format);
std::optional<int64_t> parseTime(std::string_view text, const char* format);
std::string httpDate(WallNs time);                            // Mon, 02 Jan 2006 15:04:05 GMT
std::optional<int64_t> parseHttpDate(std::string_view text);  // seconds since 1970

struct ByteRange {
  uint64_t offset = 0, length = 0;
};
// Applies a Range header to a file of `size` bytes. Returns no range if the header is not a single
// range of bytes. Returns an empty range if the requested range begins past the last byte.
std::optional<ByteRange> requestedRange(std::string_view header, uint64_t size);
// False if If-Range names another version of the file.
bool rangeApplies(const HttpFields& fields, const std::string& etag, WallNs modifiedNs);
HttpField contentRange(ByteRange range, uint64_t size);

// True if `header`, the value of If-Match or If-None-Match, is "*" or lists `etag`.
bool listsEtag(std::string_view header, std::string_view etag);

enum class Verdict : uint8_t { kMet, kNotModified, kFailed };
// Tests If-Match, If-None-Match and the two conditions on dates against an existing file. `prefix`
// is put before the names of these headers.
Verdict testConditions(const HttpFields& fields, std::string_view etag, WallNs modifiedNs,
                       const std::string& prefix = "");

// The content type that the extension of `name` suggests. Empty if the extension is not known.
std::string_view typeOfName(std::string_view name);

}  // namespace cairn::gateway

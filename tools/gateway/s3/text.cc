#include "tools/gateway/s3/text.h"

#include "common/base/text.h"

namespace cairn::s3 {

using gateway::formatTime;
using gateway::parseTime;

std::string replaced(std::string_view text, std::string_view old, std::string_view by) {
  std::string out;
  for (size_t at; (at = text.find(old)) != text.npos; text.remove_prefix(at + old.size()))
    out.append(text.substr(0, at)).append(by);
  return out.append(text);
}

// fnmatch(3) would treat '[' as special, and would stop at a zero byte.
// After a mismatch, only the last '*' takes more text. So the time is at most quadratic.
bool matchesPattern(std::string_view pattern, std::string_view text) {
  const auto skipCharacter = [](std::string_view& rest) {
    rest.remove_prefix(std::max<size_t>(printableUtf8(rest), 1));
  };
  std::optional<std::string_view> afterStar;
  std::string_view notTaken;  // the text that the last '*' leaves
  while (!text.empty()) {
    if (pattern.starts_with('*')) {
      afterStar = pattern = pattern.substr(1);
      notTaken = text;
    } else if (pattern.starts_with('?')) {
      pattern.remove_prefix(1);
      skipCharacter(text);
    } else if (pattern.starts_with(text.front())) {
      pattern.remove_prefix(1);
      text.remove_prefix(1);
    } else if (afterStar) {
      skipCharacter(notTaken);
      pattern = *afterStar;
      text = notTaken;
    } else {
      return false;
    }
  }
  return pattern.find_first_not_of('*') == pattern.npos;
}

std::optional<std::string> accountOfArn(std::string_view text) {
  if (matchesPattern("arn:aws:iam::*:user/*", text) ||
      matchesPattern("arn:aws:iam::*:role/*", text))
    text.remove_prefix(text.find('/') + 1);
  if (text.empty() || text.starts_with("arn:")) return std::nullopt;
  return std::string(text);
}

// Without fractions of a second, so that a listing and HEAD give the same time.
std::string xmlDate(WallNs time) {
  return formatTime(time / kSecondNs, "%Y-%m-%dT%H:%M:%S.000Z");
}

std::optional<int64_t> parseSigningDate(std::string_view text) {
  return text.size() == 16 ? parseTime(text, "%Y%m%dT%H%M%SZ") : std::nullopt;
}

std::string isoDate(int64_t timeMs) {
  return formatTime(timeMs / 1000, "%Y-%m-%dT%H:%M:%S.") +
         std::to_string(1000 + timeMs % 1000).substr(1) + "Z";
}

std::optional<int64_t> parseIsoDate(std::string_view text) {
  constexpr const char* kFormat = "%Y-%m-%dT%H:%M:%S";
  constexpr int64_t kYear10000 = 253'402'300'800;
  const std::string_view whole = text.substr(0, 19);
  auto seconds = parseTime(whole, kFormat);
  // The comparison refuses a day that does not exist, such as February 30.
  if (!seconds || formatTime(*seconds, kFormat) != whole) return std::nullopt;
  text.remove_prefix(whole.size());
  std::string decimals;
  if (text.starts_with('.')) {
    decimals = text.substr(1, text.find_first_not_of("0123456789", 1) - 1);
    text.remove_prefix(1 + decimals.size());
  }
  decimals.resize(3, '0');
  if (text != "Z") {
    if (!text.starts_with('+') && !text.starts_with('-')) return std::nullopt;
    const auto offset = parseTime("1970-01-01T" + std::string(text.substr(1)) + ":00", kFormat);
    if (!offset) return std::nullopt;
    *seconds += text.starts_with('+') ? -*offset : *offset;
  }
  if (*seconds < 0 || *seconds >= kYear10000) return std::nullopt;
  return *seconds * 1000 + std::stoi(decimals);
}

Xml::Xml(std::string_view root) {
  open(root, R"(xmlns="http://s3.amazonaws.com/doc/2006-03-01/")");
}

Xml& Xml::open(std::string_view name, std::string_view attributes) {
  (out_ += '<') += name;
  if (!attributes.empty()) (out_ += ' ') += attributes;
  out_ += '>';
  open_.push_back(name);
  return *this;
}

Xml& Xml::close() {
  out_.append("</").append(open_.back()) += '>';
  open_.pop_back();
  return *this;
}

Xml& Xml::text(std::string_view value) {
  out_ += gateway::xmlEscaped(value);
  return *this;
}

std::string Xml::finish() {
  while (!open_.empty()) close();
  return std::move(out_);
}

}  // namespace cairn::s3

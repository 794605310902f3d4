// Splits a line into tokens. Used for Prometheus' text format and for queries.
#pragma once

#include "common/base/result.h"

namespace cairn::client::views::timeseries {

inline bool isBlank(char c) {
  return c == ' ' || c == '\t';
}
inline bool isDigit(char c) {
  return c >= '0' && c <= '9';
}
inline bool isNameByte(char c, bool first) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c == ':' ||
         (!first && isDigit(c));
}

// Returns the start of `text` in quotes, for an error message.
inline std::string excerpt(std::string_view text) {
  constexpr size_t kShown = 40;
  return "'" + std::string(text.substr(0, kShown)) + (text.size() > kShown ? "...'" : "'");
}

class LineReader {
 public:
  explicit LineReader(std::string_view line) : rest_(line) {}

  void skipBlanks() {
    while (!rest_.empty() && isBlank(rest_.front())) rest_.remove_prefix(1);
  }
  [[nodiscard]] bool atEnd() const { return rest_.empty(); }
  [[nodiscard]] std::string_view rest() const { return rest_; }
  bool take(char c) {
    if (rest_.empty() || rest_.front() != c) return false;
    rest_.remove_prefix(1);
    return true;
  }
  std::string_view name() {
    size_t n = 0;
    while (n < rest_.size() && isNameByte(rest_[n], n == 0)) ++n;
    return cut(n);
  }
  std::string_view word() {
    size_t n = 0;
    while (n < rest_.size() && !isBlank(rest_[n])) ++n;
    return cut(n);
  }
  // Returns the unescaped content of a quoted string, and consumes the closing quote.
  // Requires: the caller has already consumed the opening quote.
  Result<std::string> text() {
    std::string out;
    while (true) {
      if (rest_.empty()) return fail(Errc::kInvalid, "a quote is not closed");
      const char c = rest_.front();
      rest_.remove_prefix(1);
      if (c == '"') return out;
      if (c != '\\') {
        out.push_back(c);
        continue;
      }
      if (take('n'))
        out.push_back('\n');
      else if (take('"'))
        out.push_back('"');
      else if (take('\\'))
        out.push_back('\\');
      else
        return fail(Errc::kInvalid, "in quotes, \\ must be followed by n, \" or \\");
    }
  }

 private:
  std::string_view cut(size_t n) {
    const std::string_view out = rest_.substr(0, n);
    rest_.remove_prefix(n);
    return out;
  }
  std::string_view rest_;
};

}  // namespace cairn::client::views::timeseries

#include "client/views/kv/feed_text.h"

#include <ctime>

#include "common/base/text.h"

namespace cairn::client::views::kv {

std::string jsonString(std::string_view bytes) {
  std::string out = "\"";
  for (const char c : closestUtf8(bytes)) {
    if (c == '\n') {
      out += "\\n";
    } else if (static_cast<unsigned char>(c) < 0x20) {
      out += c < 0x10 ? "\\u000" : "\\u001";
      out += "0123456789abcdef"[c & 0xf];
    } else {
      if (c == '"' || c == '\\') out += '\\';
      out += c;
    }
  }
  return out + '"';
}

std::string jsonTime(uint64_t unixMs) {
  const auto seconds = static_cast<time_t>(unixMs / 1000);
  tm parts{};
  ::gmtime_r(&seconds, &parts);
  char text[48];
  const size_t length = std::strftime(text, sizeof text, "\"%FT%T.", &parts);
  return std::string(text, length) + std::to_string(1000 + unixMs % 1000).substr(1) + "Z\"";
}

}  // namespace cairn::client::views::kv

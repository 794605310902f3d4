#include "common/base/text.h"

#include <openssl/evp.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <cstdio>

namespace cairn {
namespace {

// Length of the UTF-8 sequence at the start of `s` and its code point; 0: there is none.
size_t decodeUtf8(std::string_view s, uint32_t& point) {
  auto at = [&](size_t i) -> uint32_t { return i < s.size() ? static_cast<uint8_t>(s[i]) : 0; };
  auto follows = [&](size_t i) { return (at(i) & 0xc0) == 0x80; };
  const uint32_t lead = at(0);
  point = lead;
  if (lead < 0x80) return s.empty() ? 0 : 1;
  if ((lead & 0xe0) == 0xc0 && follows(1)) {
    point = (lead & 0x1f) << 6 | (at(1) & 0x3f);
    return point >= 0x80 ? 2 : 0;
  }
  if ((lead & 0xf0) == 0xe0 && follows(1) && follows(2)) {
    point = (lead & 0x0f) << 12 | (at(1) & 0x3f) << 6 | (at(2) & 0x3f);
    return point >= 0x800 && (point < 0xd800 || point > 0xdfff) ? 3 : 0;
  }
  if ((lead & 0xf8) == 0xf0 && follows(1) && follows(2) && follows(3)) {
    point = (lead & 0x07) << 18 | (at(1) & 0x3f) << 12 | (at(2) & 0x3f) << 6 | (at(3) & 0x3f);
    return point >= 0x10000 && point <= 0x10ffff ? 4 : 0;
  }
  return 0;
}

// As in $'...' of a shell.
std::string shellEscape(char c) {
  constexpr std::string_view kNamed = "\a\b\t\n\v\f\r", kLetters = "abtnvfr";
  if (const size_t i = kNamed.find(c); i != std::string_view::npos) return {'\\', kLetters[i]};
  char octal[8];
  std::snprintf(octal, sizeof octal, "\\%03o", static_cast<unsigned>(static_cast<uint8_t>(c)));
  return octal;
}

// True if a shell would misread the name without quotes.
bool needsQuotes(std::string_view name) {
  return name.empty() || name[0] == '#' || name[0] == '~' || name == "{" || name == "}" ||
         name.find_first_of(" !\"$&'()*;<=>?[\\^`|") != std::string_view::npos;
}

}  // namespace

size_t printableUtf8(std::string_view text) {
  uint32_t point = 0;
  const size_t n = decodeUtf8(text, point);
  return point < 0x20 || (point >= 0x7f && point < 0xa0) ? 0 : n;
}

std::string printable(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const size_t n = printableUtf8(text);
    if (n > 0) {
      out += text.substr(0, n);
    } else if (text[0] == '\n') {
      out += "\\n";
    } else if (text[0] == '\t') {
      out += "\\t";
    } else {
      char hex[8];
      std::snprintf(hex, sizeof hex, "\\x%02x",
                    static_cast<unsigned>(static_cast<uint8_t>(text[0])));
      out += hex;
    }
    text.remove_prefix(std::max<size_t>(n, 1));
  }
  return out;
}

std::string quotedName(std::string_view name) {
  bool allPrintable = true;
  for (size_t i = 0; i < name.size() && allPrintable;) {
    const size_t n = printableUtf8(name.substr(i));
    allPrintable = n > 0;
    i += n;
  }
  if (allPrintable && !needsQuotes(name)) return std::string(name);
  // A name with an apostrophe, like "it's", is the only case in which double quotes are simpler.
  if (allPrintable && name.find('\'') != std::string_view::npos &&
      name.find_first_of("!\"$&()*;<=>?[\\^`|") == std::string_view::npos)
    return "\"" + std::string(name) + "\"";
  std::string out = "'";
  bool escaping = false;  // inside of $'...'
  while (!name.empty()) {
    const size_t n = printableUtf8(name);
    if (n == 0) {
      if (!escaping) out += "'$'";
      out += shellEscape(name[0]);
      escaping = true;
    } else {
      if (escaping) out += "''";
      escaping = false;
      out += name[0] == '\'' ? "'\\''" : name.substr(0, n);
    }
    name.remove_prefix(std::max<size_t>(n, 1));
  }
  return out + "'";
}

std::string closestUtf8(std::string_view bytes) {
  std::string out;
  while (!bytes.empty()) {
    uint32_t point = 0;
    const size_t n = decodeUtf8(bytes, point);
    out += n == 0 ? "\xef\xbf\xbd" : bytes.substr(0, n);
    bytes.remove_prefix(std::max<size_t>(n, 1));
  }
  return out;
}

std::string percentEncoded(std::string_view bytes, std::string_view kept) {
  std::string out;
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
        std::string_view("-_.~").contains(c) || kept.contains(c))
      out += c;
    else
      out += {'%', "0123456789ABCDEF"[byte >> 4], "0123456789ABCDEF"[byte & 15]};
  }
  return out;
}

std::optional<std::string> percentDecoded(std::string_view text) {
  std::string out;
  for (size_t at; (at = text.find('%')) != text.npos; text.remove_prefix(at + 3)) {
    const auto byte = fromHex(text.substr(at + 1, 2));
    if (!byte || byte->empty()) return std::nullopt;
    out.append(text.substr(0, at)).append(*byte);
  }
  return out.append(text);
}

std::string toHex(std::string_view bytes) {
  std::string out;
  for (const unsigned char byte : bytes)
    out += {"0123456789abcdef"[byte >> 4], "0123456789abcdef"[byte & 15]};
  return out;
}

std::optional<std::string> fromHex(std::string_view text) {
  std::string out;
  for (; !text.empty(); text.remove_prefix(2)) {
    uint8_t byte = 0;
    if (text.size() < 2 ||
        std::from_chars(text.data(), text.data() + 2, byte, 16).ptr != text.data() + 2)
      return std::nullopt;
    out += static_cast<char>(byte);
  }
  return out;
}

std::string toBase64(std::string_view bytes) {
  std::string out((bytes.size() + 2) / 3 * 4 + 1, '\0');  // and a zero byte
  const int n = ::EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                                  reinterpret_cast<const unsigned char*>(bytes.data()),
                                  static_cast<int>(bytes.size()));
  out.resize(static_cast<size_t>(n));
  return out;
}

std::optional<std::string> fromBase64(std::string_view text) {
  std::string out(text.size() / 4 * 3, '\0');
  const int n = ::EVP_DecodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                                  reinterpret_cast<const unsigned char*>(text.data()),
                                  static_cast<int>(text.size()));
  if (n < 0 || text.size() % 4 != 0) return std::nullopt;
  const size_t padding = text.ends_with("==") ? 2 : text.ends_with("=") ? 1 : 0;
  out.resize(static_cast<size_t>(n) - padding);
  return out;
}

}  // namespace cairn

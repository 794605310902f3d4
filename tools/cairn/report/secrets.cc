#include "tools/cairn/report/secrets.h"

#include <algorithm>

namespace cairn::tools::bugreport {

namespace {

// The length of USER:PASSWORD if `text` begins with USER:PASSWORD@HOST; otherwise 0. Not for a URL
// with a scheme, nor for an export such as nbd:/.volumes/db@first.
size_t bareLogin(std::string_view text) {
  const std::string_view word = text.substr(0, text.find_first_of(" \n\""));
  const size_t colon = word.find(':'), at = word.rfind('@');
  if (at == word.npos || colon > at) return 0;
  return word.substr(colon).starts_with("://") || word.starts_with("nbd:/") ? 0 : at;
}

}  // namespace

std::string withoutSecrets(std::string_view text) {
  constexpr std::string_view kHidden = "[hidden]", kCommand = "_command = ", kScheme = "://";
  constexpr std::string_view kDigits = "0123456789abcdefABCDEF";
  constexpr size_t kShortestKey = 32;
  std::string out;
  const auto until = [&](size_t end) { return text.substr(0, end); };
  while (!text.empty()) {
    size_t secret = 0;
    if (out.ends_with(kCommand)) {
      secret = until(text.find('\n')).size();
    } else if (out.ends_with(kScheme)) {
      const size_t at = until(text.find_first_of(" \n")).rfind('@');
      if (at != text.npos) secret = at;
    } else if (out.empty() || std::string_view(" \n\"").contains(out.back())) {
      secret = bareLogin(text);
    }
    const size_t digits = until(text.find_first_not_of(kDigits)).size();
    if (digits >= kShortestKey) secret = std::max(secret, digits);
    const size_t step = secret != 0 ? secret : std::max<size_t>(digits, 1);
    out += secret != 0 ? kHidden : until(step);
    text.remove_prefix(step);
  }
  return out;
}

}  // namespace cairn::tools::bugreport

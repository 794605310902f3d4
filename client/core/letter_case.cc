#include "client/core/letter_case.h"

#include <locale.h>
#include <wctype.h>

#include <cstdint>

#include "common/base/text.h"

namespace cairn::client {
namespace {

constexpr char32_t kBeyondUnicode = 0x110000;
constexpr char32_t kFinalSigma = 0x3c2;

char32_t capitalOf(char32_t letter) {
  if (letter < 0x80) return letter >= 'a' && letter <= 'z' ? letter - ('a' - 'A') : letter;
  static const locale_t unicode = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  if (unicode == nullptr) return letter;
  // Only pairs count. The capital of the Turkish dotless i is I, but it is another letter than i.
  const wint_t capital = ::towupper_l(letter, unicode);
  return letter == kFinalSigma || ::towlower_l(capital, unicode) == letter ? capital : letter;
}

}  // namespace

std::u32string foldCase(std::string_view name) {
  std::u32string folded;
  folded.reserve(name.size());
  while (!name.empty()) {
    const size_t length = printableUtf8(name);
    char32_t letter = static_cast<uint8_t>(name[0]);
    if (length > 1) letter &= 0x7fu >> length;
    for (size_t i = 1; i < length; ++i) letter = letter << 6 | (name[i] & 0x3f);
    folded += length == 0 ? kBeyondUnicode + letter : capitalOf(letter);
    name.remove_prefix(length == 0 ? 1 : length);
  }
  return folded;
}

void SpellingChoice::consider(const std::string& entry) {
  if (best_ == name_ || foldCase(entry) != folded_) return;
  if (entry == name_ || best_.empty() || entry < best_) best_ = entry;
}

}  // namespace cairn::client

// Generates random data for tests, eight bytes at a time. Sanitized unit tests are not optimised,
// so a loop over single bytes would take longer than the code under test.
#pragma once

#include <cstdint>
#include <cstring>

namespace cairn::test {

// `generator.next()` must return 64 random bits.
template <class Generator>
void fillRandom(Generator& generator, void* into, size_t size) {
  using Word [[gnu::aligned(1), gnu::may_alias]] = uint64_t;
  auto* words = static_cast<Word*>(into);
  const size_t whole = size / sizeof(Word);
  for (size_t i = 0; i < whole; ++i) words[i] = generator.next();
  const uint64_t last = generator.next();
  if (size % sizeof(Word) != 0) std::memcpy(words + whole, &last, size % sizeof(Word));
}

}  // namespace cairn::test

// Generates random data for tests, eight bytes at a time. Sanitized unit tests are not optimised,
// so a loop over single bytes would take longer than the code under test.
#pragma once

#include <cstdint>
#include <cstring>

namespace cairn::test {

// `generator.next()` must return 64 random bits.
template <class Generator>
void fillRandom(Generator& generator, void* into, size_t size) {
  auto* bytes = static_cast<char*>(into);
  uint64_t word = generator.next();
  for (; size >= sizeof word; bytes += sizeof word, size -= sizeof word) {
    std::memcpy(bytes, &word, sizeof word);
    word = generator.next();
  }
  if (size != 0) std::memcpy(bytes, &word, size);
}

}  // namespace cairn::test

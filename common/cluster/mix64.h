// The 64-bit hash that maps chunks to placement groups: splitmix64 (Steele, Lea, Flood, "Fast
// splittable pseudorandom number generators", OOPSLA 2014). The hash values determine where each
// chunk is stored, so the function must never change. The MDS also uses the function as a source of
// pseudorandom numbers when choosing the OSDs of a group.
#pragma once

#include <cstdint>

namespace cairn {

constexpr uint64_t mix64(uint64_t x) {
  x += 0x9e3779b97f4a7c15ull;
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9ull;
  x = (x ^ (x >> 27)) * 0x94d049bb133111ebull;
  return x ^ (x >> 31);
}

}  // namespace cairn

// The 64-bit hash that maps chunks to groups: splitmix64 (Steele, Lea, Flood, "Fast splittable
// pseudorandom number generators", OOPSLA 2014). Its values determine where each chunk is stored,
// so the function must never change. The MDS also draws pseudorandom numbers from it when it
// chooses the OSDs of a group.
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

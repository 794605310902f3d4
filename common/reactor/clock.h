// Code gets the time from a Clock and random numbers from a Random; main() creates both. There is
// one exception: values that must be unique or unpredictable come from systemRandom64().
#pragma once

#include <cstdint>

#include "common/base/units.h"

namespace cairn {

class Clock {
 public:
  virtual ~Clock() = default;
  [[nodiscard]] virtual TimePoint now() const = 0;   // monotonic
  [[nodiscard]] virtual WallNs wallNow() const = 0;  // may jump
};

class Random {
 public:
  virtual ~Random() = default;
  virtual uint64_t next() = 0;
  // Uniform in [0, bound); bound > 0. The modulo bias is below 2^-32 for every bound used here.
  uint64_t below(uint64_t bound) { return next() % bound; }
  // True with probability num/den.
  bool chance(uint64_t num, uint64_t den) { return below(den) < num; }
};

// The generator xoshiro256** (Blackman, Vigna), seeded by splitmix64. It is deterministic, and is
// used for the simulator and for test data.
class SeededRandom final : public Random {
 public:
  explicit SeededRandom(uint64_t seed);
  uint64_t next() override;

 private:
  uint64_t s_[4];
};

// getrandom(2): for globally unique ids, secrets and seeds.
uint64_t systemRandom64();

// For real processes. Clients see some of the numbers, and must not be able to predict others: an
// inode's generation is the only secret in its NFS handle.
class SystemRandom final : public Random {
 public:
  uint64_t next() override { return systemRandom64(); }
};

}  // namespace cairn

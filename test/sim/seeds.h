// Chooses the random seeds with which a scenario runs, and lets the user repeat a single seed.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

namespace cairn::sim::test {

// The number in an environment variable; nullopt if the variable is not set.
std::optional<uint64_t> numberOf(const char* variable);

// Runs `scenario` once per seed. If the environment variable CAIRN_SEED is set, runs only that
// seed. Otherwise CAIRN_SEEDS sets the number of seeds. The default number is `usual`. Under ASan,
// that default is halved if it is above 4. A failure prints the command that repeats the failed
// run.
void forSeeds(uint64_t usual, const std::function<void(uint64_t)>& scenario);

}  // namespace cairn::sim::test

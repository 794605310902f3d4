// Which seeds a scenario is run with, and how to run one of them again.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

namespace cairn::sim::test {

// The number in an environment variable; nullopt if the variable is not set.
std::optional<uint64_t> numberOf(const char* variable);

// Runs `scenario` once per seed. CAIRN_SEED selects a single seed. Otherwise CAIRN_SEEDS sets the
// number of seeds (default: `usual`). A failure prints the command that repeats the failed run.
void forSeeds(uint64_t usual, const std::function<void(uint64_t)>& scenario);

}  // namespace cairn::sim::test

// Parses and formats the parts of a tiering rule, and formats the reason for a move. Pure.
#pragma once

#include "common/cluster/cluster_map.h"
#include "tools/tierd/decision.h"

namespace cairn::tiering {

struct NamedStage {
  std::string pool;
  Stage stage;  // stage.pool is not set
};

// Parses a stage such as "pool=slow,after=30d,by=mtime,larger=1MiB". Errors: kInvalid.
Result<NamedStage> parseStage(std::string_view text);
// Parses an age such as "90s", "1.5h" or "30d". The result is in whole milliseconds. Errors:
// kInvalid.
Result<Duration> parseAge(std::string_view text);

std::string poolText(const ClusterMap& map, PoolId pool);
// Returns the form that parseAge() accepts, without rounding.
std::string ageText(Duration age);
// Returns the form that parseStage() accepts, without rounding.
std::string stageText(const ClusterMap& map, const Stage& stage);

// Returns the reason as one word, for output that programs read.
const char* reasonName(Reason reason);
// Returns the move's reason as a phrase, for output that people read.
std::string reasonText(const Move& move, WallNs now);

}  // namespace cairn::tiering

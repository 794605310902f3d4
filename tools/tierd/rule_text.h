// Rules, ages and reasons as people write and read them. Pure.
#pragma once

#include "common/cluster/cluster_map.h"
#include "tools/tierd/decision.h"

namespace cairn::tiering {

struct NamedStage {
  std::string pool;
  Stage stage;  // without its pool
};

// "pool=slow,after=30d,by=mtime,larger=1MiB". Errors, here and below: kInvalid.
Result<NamedStage> parseStage(std::string_view text);
// "90s", "1.5h", "30d": in whole milliseconds.
Result<Duration> parseAge(std::string_view text);
// "2026-01-31T23:59:59Z", with up to nine decimals of the second.
Result<WallNs> parseUtc(const std::string& text);

std::string poolText(const ClusterMap& map, PoolId pool);
// These two are exact, and in the form that is parsed.
std::string ageText(Duration age);
std::string stageText(const ClusterMap& map, const Stage& stage);

// One word for programs, and a phrase for people.
const char* reasonName(Reason reason);
std::string reasonText(const Move& move, WallNs now);

}  // namespace cairn::tiering

// Parses and prints rules, ages and reasons. Pure.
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
// These two functions do not round, and print the form that parseAge() and parseStage() accept.
std::string ageText(Duration age);
std::string stageText(const ClusterMap& map, const Stage& stage);

// reasonName() returns one word, for programs. reasonText() returns a phrase, for people.
const char* reasonName(Reason reason);
std::string reasonText(const Move& move, WallNs now);

}  // namespace cairn::tiering

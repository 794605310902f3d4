// Code shared by the subcommands of `cairn tier`.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "tools/cairn/command.h"
#include "tools/tierd/link.h"
#include "tools/tierd/rule_text.h"

namespace cairn::tools::tier {

struct Request {
  // From the command line.
  Target target;
  std::string path, pool, lasts, at, heatPeriod;
  std::vector<std::string> stages;
  unsigned high = tiering::Rule().highPercent, low = 0, heatReads = tiering::Rule().heatReads;
  bool overflow = false, json = false, dryRun = false, noWait = false;
  // Resolved from `path`.
  InodeId ino, directory;
};

// The next three functions require that `link` has fetched the cluster's state.
Task<Result<void>> list(tiering::Link& link, const Request& request);
Task<Result<void>> status(tiering::Link& link, const Request& request);
Task<Result<void>> run(tiering::Link& link, const Request& request);

// Builds a rule from --stage and the other options. Errors: kNotFound if a stage names an unknown
// pool.
Result<tiering::Rule> ruleOf(const ClusterMap& map, const Request& request);
// The inode of the directory that contains `path`. The file's inode alone does not determine that
// directory, because a file may have several names.
InodeId directoryOf(const std::string& path);

// For `cairn layout get`: describes the rule and the pin that apply to `path`. Adds the description
// in two forms: as fields to `json`, and as lines to `text`.
Task<Result<void>> describe(Env& env, MountedPath at, std::string path, nlohmann::json& json,
                            std::string& text);

void addCommand(CLI::App& app, int& exitCode);

}  // namespace cairn::tools::tier

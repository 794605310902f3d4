// rejected.jsonl of a time series view: the lines of the input that were refused, and why. Shells
// ignore the errors of close(2), so they are told here too.
#pragma once

#include <string>
#include <vector>

#include "client/core/filesystem.h"
#include "client/views/timeseries/text_format.h"

namespace cairn::client::views::timeseries {

inline constexpr const char* kRefusedName = "rejected.jsonl";

// One JSON object a line: time, line, reason. Of many lines the first ones, and how many more.
std::string describeRefused(const Refusals& refusals, WallNs now);

// Appends to the file in `directory`. Above 16 MiB it begins anew.
Task<Result<void>> noteRefused(Env& env, Filesystem& fs, InodeId directory, std::string text);

}  // namespace cairn::client::views::timeseries

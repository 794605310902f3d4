// The file rejected.jsonl lists the input lines that a time series view has refused, and why. A
// program that writes such lines also gets an error from close(2). That error alone is not enough,
// because shells ignore it.
#pragma once

#include <string>
#include <vector>

#include "client/core/filesystem.h"
#include "client/views/timeseries/text_format.h"

namespace cairn::client::views::timeseries {

inline constexpr const char* kRefusedName = "rejected.jsonl";

// Returns the text for rejected.jsonl. Each refused line becomes a JSON object with the fields
// `time`, `line` and `reason`. If many lines were refused, only those in Refusals::first are
// listed. One more object then gives the number of the remaining lines.
std::string describeRefused(const Refusals& refusals, WallNs now);

// Appends `text` to rejected.jsonl in `directory`. If the file is larger than 16 MiB, it is emptied
// first.
Task<Result<void>> noteRefused(Env& env, Filesystem& fs, InodeId directory, std::string text);

}  // namespace cairn::client::views::timeseries

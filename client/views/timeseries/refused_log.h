// rejected.jsonl of a time series view: the lines of the input that were refused, and why. close(2)
// of the input also reports refused lines, but shells ignore its errors.
#pragma once

#include <string>
#include <vector>

#include "client/core/filesystem.h"
#include "client/views/timeseries/text_format.h"

namespace cairn::client::views::timeseries {

inline constexpr const char* kRefusedName = "rejected.jsonl";

// Returns one JSON object per line, with time, line and reason. If many lines were refused, only
// the first are listed, and a last object gives the number of the others.
std::string describeRefused(const Refusals& refusals, WallNs now);

// Appends `text` to rejected.jsonl in `directory`. If the file is larger than 16 MiB, it is emptied
// first.
Task<Result<void>> noteRefused(Env& env, Filesystem& fs, InodeId directory, std::string text);

}  // namespace cairn::client::views::timeseries

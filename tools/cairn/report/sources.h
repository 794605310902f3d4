// What a report holds, and where each part comes from.
#pragma once

#include "tools/cairn/command.h"
#include "tools/cairn/report/parts.h"

namespace cairn::tools::bugreport {

// The parts that every report has: this machine, and the output of `cairn` for the cluster.
std::vector<Part> fixedParts(const Target& target);

// The *survey* searches the disks for the other parts. A disk can hang, so the search of each
// location runs as a separate Part. That Part prints the settings, logs, mounts and metrics as it
// finds them. surveyedParts() turns this output into parts of the report.
std::vector<Part> survey(const Target& target);
std::vector<Part> surveyedParts(const std::string& surveyText);

}  // namespace cairn::tools::bugreport

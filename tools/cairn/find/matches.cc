#include "tools/cairn/find/matches.h"

#include <unistd.h>

#include <iostream>

#include "common/config/config.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"

namespace cairn::tools::finder {
namespace {

// In ASCII, because terminals act on the C1 controls that JSON allows.
void printJsonLine(const nlohmann::json& j) {
  std::cout << j.dump(-1, ' ', true) << '\n';
}

}  // namespace

void Matches::add(const Entry& entry) {
  if (options_.summary) {
    if (entry.hasOtherNames() && !linked_.insert(entry.ino).second) return;
    ++(entry.type() == 'd' ? directories_ : files_);
    bytes_ += entry.sizeBytes;
  } else if (options_.json) {
    nlohmann::json j = {{"type", std::string(1, entry.type())},
                        {"inode", entry.ino.value},
                        {"size", entry.sizeBytes},
                        {"uid", entry.uid},
                        {"gid", entry.gid},
                        {"mtime", timeText(entry.mtimeNs)}};
    setName(j, "path", entry.path);
    printJsonLine(j);
  } else if (options_.print0 && ::isatty(STDOUT_FILENO) != 1) {
    std::cout << entry.path << '\0';
  } else {
    std::cout << shownName(entry.path) << '\n';
  }
}

void Matches::printSummary() const {
  if (options_.json)
    return printJsonLine({{"files", files_}, {"directories", directories_}, {"bytes", bytes_}});
  std::cout << files_ << (files_ == 1 ? " file" : " files") << " with " << formatBytes(bytes_);
  if (directories_ != 0)
    std::cout << ", " << directories_ << (directories_ == 1 ? " directory" : " directories");
  std::cout << '\n';
}

}  // namespace cairn::tools::finder

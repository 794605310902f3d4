// Makes a tar archive in memory, in the ustar format of pax(1).
#pragma once

#include <ctime>
#include <string>
#include <vector>

namespace cairn::tools::bugreport {

struct TarFile {
  std::string path, text;
};

// Shortens the last component of `path` to fit the format. Different names stay different.
std::string fittingTar(const std::string& path);

// All files get the mode 0600, and lie below the directory `top`.
// Requires: each path is a result of fittingTar(). In `top`/path, the text before the last slash
// has at most 155 bytes.
std::string tarOf(const std::string& top, const std::vector<TarFile>& files, std::time_t modified);

}  // namespace cairn::tools::bugreport

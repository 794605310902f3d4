// A source of the form HOST:PORT:/PATH makes a mount show the directory PATH instead of the root.
#pragma once

#include <filesystem>
#include <string>

#include "client/core/filesystem.h"

namespace cairn::client {

// Splits "HOST:PORT:/PATH": returns "/PATH", and leaves the servers in `source`. Returns an empty
// string if there is no path.
std::string takeSubdirectory(std::string& source);

// Returns the directory that the mount shows. Does not follow symbolic links, because any user with
// write access could point them elsewhere.
Task<Result<InodeId>> findTop(Filesystem& fs, std::filesystem::path path);

}  // namespace cairn::client

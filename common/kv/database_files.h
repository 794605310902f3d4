// Checks the files of a LevelDB database on the host's file system before LevelDB opens it.
//
// LevelDB starts writing without checking that all files exist: it creates a new database if
// CURRENT is missing, and ignores a missing log. Restoring the file afterwards does not help,
// because a newer one has superseded it. So a daemon whose database must exist calls this first.
#pragma once

#include <string>

#include "common/base/result.h"

namespace cairn {

// Succeeds if CURRENT, its MANIFEST, every table that the MANIFEST lists and the log that follows
// it exist. Requires: no process has the database open. Blocks.
//
// A missing CURRENT is written anew, durably, if the directory holds exactly one MANIFEST, which is
// readable and lists only files that are there; the value says whether that was done. Nothing else
// is ever changed.
//
// Errors: kNotFound or kCorrupt, with the name of the missing or damaged file and the remedy.
Result<bool> completeDatabaseFiles(const std::string& path);

}  // namespace cairn

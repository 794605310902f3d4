// Checks the files of a LevelDB database on the host's file system before LevelDB opens it.
//
// LevelDB starts writing without checking that all files exist: it creates a new database if
// CURRENT is missing, and ignores a missing log. Restoring the file afterwards does not help,
// because LevelDB has already written a newer file in its place. So a daemon that expects an
// existing database calls completeDatabaseFiles() first.
#pragma once

#include <string>

#include "common/base/result.h"

namespace cairn {

// Succeeds if these files exist: CURRENT; the MANIFEST named in CURRENT; the tables and the log
// listed in that MANIFEST. Requires: no process has the database open. The call blocks.
//
// If CURRENT is missing, the call tries to recreate it durably. That requires exactly one MANIFEST
// in the directory. This MANIFEST must be readable, and all files that it lists must exist. Returns
// true if CURRENT was recreated. Nothing else is ever changed.
//
// Errors: kNotFound or kCorrupt, with the name of the missing or damaged file and the remedy.
Result<bool> completeDatabaseFiles(const std::string& path);

}  // namespace cairn

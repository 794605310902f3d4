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

// Checks that these files exist: the MANIFEST named in CURRENT, and the tables and the log listed
// in that MANIFEST. Requires: no process has the database open. The call blocks.
//
// If CURRENT is missing, the call recreates it durably and returns true. For that, the directory
// must have exactly one MANIFEST. The MANIFEST must be readable, and every file that it lists must
// exist. Nothing else is ever changed.
//
// Errors: kNotFound or kCorrupt, with the name of the missing or damaged file and the remedy.
Result<bool> completeDatabaseFiles(const std::string& path);

}  // namespace cairn

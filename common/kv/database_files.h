// Checks the files of a LevelDB database on the host's file system before LevelDB opens it.
//
// LevelDB starts writing without checking that all files exist. It creates a new database if the
// file CURRENT is missing, and it ignores a missing log. Restoring the missing file afterwards does
// not help, because LevelDB has by then written a newer file in its place. So a daemon that expects
// an existing database calls completeDatabaseFiles() before opening the database.
#pragma once

#include <string>

#include "common/base/result.h"

namespace leveldb {
class Env;
}

namespace cairn {

class DiskKeys;

// Checks that these files exist: the MANIFEST named in CURRENT, and the tables and the log listed
// in that MANIFEST. Requires: no process has the database open. The call blocks.
//
// If CURRENT is missing, the call recreates it durably and returns true, provided that:
//   - the directory has exactly one MANIFEST,
//   - this MANIFEST is readable, and
//   - every file that the MANIFEST lists exists.
// The call changes no other file.
//
// Errors: kNotFound or kCorrupt, with the name of the missing or damaged file and the remedy;
// kInvalid if the database needs a disk key that `keys` lacks.
Result<bool> completeDatabaseFiles(const std::string& path, const DiskKeys* keys = nullptr);

// Deletes the tables that the MANIFEST has never listed: the output of a failed compaction. Returns
// true if there were any. Deletes nothing if the database is open, if the MANIFEST is damaged, or
// if a listed file is missing. `files` may be any file system, and must decrypt. The call blocks.
bool removeUnlistedTables(leveldb::Env& files, const std::string& path);

}  // namespace cairn

// Where ledgers and their notes are stored (tools/cairn/transfer/FORMAT.md). A *ledger* is a file
// that holds the state of one directory's transfers. Its *notes* are its extended attributes.
// The S3 gateway and the MDS read them too.
#pragma once

#include <string>

#include "common/base/ids.h"

namespace cairn {

inline constexpr const char* kLedgers = ".transfers";  // in the root of the filesystem
// The notes about a named target of a mirror are in the file ledgerName() + kRouteInfix + NAME.
inline constexpr const char* kRouteInfix = ".to.";
// These notes exist while a receive, or a rollback, has changed the directory only in part.
inline constexpr const char *kUnfinishedNote = "unfinished", *kRollingBackNote = "rolling-back";
// An extended attribute of kLedgers itself, followed by ledgerName(). While a rollback of that
// directory is unfinished, it has the number of the snapshot. Schedules and mirrors do not remove
// that snapshot.
inline constexpr const char* kRestoringPrefix = "trusted.restoring.";

inline std::string ledgerName(InodeId dir) {
  return std::to_string(dir.value);
}

inline std::string xattrOfNote(const std::string& note) {
  return "trusted." + note;
}

}  // namespace cairn

// A *side* of a mirror is its source or its target. A side consists of a directory, the notes in
// the directory's ledger (transfer/ledger.h), and the directory's snapshots.
// The rules for threads and references in transfer/site.h apply to this folder too.
#pragma once

#include "common/mirror/records.h"
#include "tools/cairn/transfer/ledger.h"

namespace cairn::tools::mirror {

using cairn::mirror::Agreement;
using cairn::mirror::decode;
using cairn::mirror::Delivered;
using cairn::mirror::encode;
using cairn::mirror::Holds;
using cairn::mirror::kDefaultTarget;
using cairn::mirror::Membership;
using cairn::mirror::Offer;
using cairn::mirror::Progress;
using cairn::mirror::Role;
using cairn::mirror::Settings;
using transfer::Directory;
using transfer::failedWith;
using transfer::Ledger;
using transfer::Site;
using transfer::Snapshot;

// Names of notes in the ledger. The values of these notes are plain text (FORMAT.md).
inline constexpr const char* kBaseNote = "mirror.base";
inline constexpr const char* kFenceNote = "mirror.fence";
inline constexpr const char* kResyncNote = "mirror.resync";
inline constexpr const char* kSendingNote = "mirror.sending";
inline constexpr const char* kCoverageNote = "mirror.coverage";
inline constexpr const char* kPassingNote = "mirror.passing";
inline constexpr const char* kRelayNote = "mirror.relay";
inline constexpr const char* kOutdatedNote = "mirror.outdated";
inline constexpr const char* kViaNote = "mirror.via";

inline constexpr const char* kRootIsNoTarget =
    "is the root of a filesystem, which cannot be a target; use a directory below it. For a "
    "failback, see THE WHOLE FILESYSTEM in cairn-mirror(7)";

// `cairn mirror run` holds this lock on the file of its route. The lock does not conflict with
// Ledger::hold().
inline constexpr client::LockRequest kRunnerLock{LockSpace::kFlock, 2, {.type = LockType::kWrite}};
// While a command waits to lock the whole ledger, it holds this lock on the ledger's first byte. No
// round starts while this lock is held.
inline constexpr client::LockRequest kWaiterLock{.owner = 1, .piece = {0, 0, LockType::kWrite}};
// True if another process holds a lock on the file of `ledger` that conflicts with `lock`.
Task<Result<bool>> isLocked(Ledger& ledger, client::LockRequest lock);

using DirectoryWork = std::function<Task<Result<void>>(Site&, Directory)>;
// Runs `work` in a session with the cluster that is mounted at `path`. No system call reaches the
// mount, so this works while the mount hangs.
Task<Result<void>> withDirectory(Env& env, std::string path, DirectoryWork work);
// Finds the same directory as withDirectory(), but opens no session.
Task<Result<InodeId>> resolveDirectory(Env& env, std::string path);

// Returns a record with default values if the note does not exist.
template <class Record>
Task<Result<Record>> load(Ledger& ledger) {
  auto bytes = co_await ledger.get(Record::kNote);
  CO_TRY(bytes);
  if (bytes->empty()) co_return Record();
  co_return decode<Record>(*bytes);
}

template <class Record>
Task<Result<void>> store(Ledger& ledger, const Record& record) {
  return ledger.set(Record::kNote, encode(record));
}

// Membership::role is kNone if `dir` belongs to no mirror.
Task<Result<Membership>> membershipOf(Site& site, Directory dir);
// Opens the ledger without locking it. Errors: kNotFound if `dir` belongs to no mirror.
Task<Result<Ledger>> openMirror(Site& site, Directory dir);
// Errors: kBusy if a directory above `source` is a target, or was demoted. Its rounds change
// `source` file by file, so a snapshot of `source` could show a part of a round.
Task<Result<void>> checkOutsideTargets(Site& site, Directory source);
// Stores the error of a round for `cairn mirror status`.
Task<Result<void>> noteFailure(Ledger& ledger, Error error);

std::string randomId(Site& site);
std::string newMirrorId(Site& site, const Directory& source);
// True if the mirror began at the root of a filesystem.
bool copiesRoot(const std::string& mirrorId);
std::string newSnapshotName(Site& site, const std::string& mirrorId);
// True if newSnapshotName() has made `name` for this mirror.
bool isOwnSnapshot(const std::string& mirrorId, const std::string& name);

// Lists the snapshots of `ledger.dir`, oldest first. Omits snapshots of single files, and of the
// directories above.
Task<Result<std::vector<Snapshot>>> snapshotsOf(Ledger& ledger);
// Returns an empty string if the directory has no snapshot of this mirror.
Task<Result<std::string>> newestOwnSnapshot(Ledger& ledger, std::string mirrorId);
// Notes that the directory returns to `base`. The newer snapshots that exist now count as undone.
Task<Result<void>> noteBase(Ledger& ledger, Snapshot base);
// Finds the newest snapshot that a target has received since noteBase(), by a round or by hand, or
// else the noted base. Errors: kNotFound.
Task<Result<Snapshot>> findLastReceived(Ledger& ledger, std::string mirrorId);
// Removes the mirror's own snapshots that are older than the snapshot `base`. The newest snapshots
// of the mirror always stay; `keep` is their number. Held ones and those in use stay too.
Task<Result<void>> prune(Ledger& ledger, std::string mirrorId, uint64_t keep, std::string base,
                         Holds holds);

}  // namespace cairn::tools::mirror

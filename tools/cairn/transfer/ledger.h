// A ledger holds notes about the transfers of one directory. FORMAT.md lists the notes. The ledger
// is stored outside of the directory, so that the directory stays an exact copy.
#pragma once

#include "common/mirror/ledger_names.h"
#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

class Ledger {
 public:
  using Work = std::function<Task<Result<void>>(Ledger&)>;
  static constexpr const char* kUnfinished = kUnfinishedNote;
  static constexpr const char* kRestored = "restored";
  static constexpr const char* kPartial = "partial";
  static constexpr const char* kPartialRollback = "partial-rollback";
  static constexpr const char* kSavedIn = "saved-in";
  static constexpr const char* kBeforeRollback = "before-rollback";

  // Locks the ledger of `dir` and runs `work`. Creates the ledger if necessary. Commands can run
  // side by side, if each locks another `piece`. A command that changes the directory must include
  // ownByte() in its piece.
  // Errors: kBusy if another command still holds the lock after `patience`.
  static Task<Result<void>> hold(Site& site, Directory dir, Work work, Duration patience = 0s,
                                 LockPiece piece = kWholeFileLock);
  // Opens the ledger of `dir` without locking it. Errors: kNotFound if `dir` has no ledger.
  static Task<Result<Ledger>> open(Site& site, Directory dir);
  // Returns the unique id of a snapshot. A received snapshot has the id of its original.
  static Task<Result<std::string>> identify(Site& site, Snapshot snapshot);

  // Opens or creates a further file of notes. Its name is the ledger's name with `suffix`.
  Task<Result<Ledger>> annex(std::string suffix);

  // Returns an empty string if the note does not exist.
  Task<Result<std::string>> get(std::string note);
  // An empty `value` removes the note. The change is durable when the call returns.
  Task<Result<void>> set(std::string note, std::string value);

  // Records the protection flags that a command has set or is about to set. A rollback to the
  // snapshot with the number `snapshot` may then clear these flags. Adds to the earlier notes for
  // that snapshot. Durable when it returns.
  Task<Result<void>> noteFlags(uint64_t snapshot, FlagMap flags);
  Task<Result<FlagMap>> notedFlags(uint64_t snapshot);
  // Keeps schedules and mirrors from removing the snapshot with this number; 0 ends that. A failure
  // only warns, because it must not stop a rollback. Returns the previous number.
  Task<uint64_t> pinSnapshot(uint64_t number);
  // Removes kUnfinished, kRollingBackNote, kBeforeRollback, the pin and the noted flags.
  Task<Result<void>> markFinished();

  // Takes a snapshot of the directory. The snapshot's name and id come from `sent`, a kSnapshot
  // step.
  Task<Result<Snapshot>> takeReceived(Step sent);

  // The file that stores the notes. hold() locks it in LockSpace::kRange.
  [[nodiscard]] InodeId file() const { return file_; }
  // A piece for hold(): the one byte whose offset is the inode number of file(). Each annex has its
  // own file, so the ledger and each of its annexes stand for different bytes of the ledger's file.
  [[nodiscard]] LockPiece ownByte() const { return {file_.value, file_.value, LockType::kWrite}; }

  Site& site;
  const Directory dir;

 private:
  Ledger(Site& at, Directory of, InodeId file) : site(at), dir(std::move(of)), file_(file) {}
  Task<Result<void>> settle();
  Task<Result<uint64_t>> notedBytes(uint64_t snapshot);

  const InodeId file_;
};

}  // namespace cairn::tools::transfer

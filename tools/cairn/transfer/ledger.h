// Notes about a directory that has received streams or was rolled back (FORMAT.md). They lie
// outside of the directory, so that the directory stays an exact copy.
#pragma once

#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

class Ledger {
 public:
  using Work = std::function<Task<Result<void>>(Ledger&)>;
  static constexpr const char* kUnfinished = "unfinished";
  static constexpr const char* kRestored = "restored";

  // Runs `work` while no other command can change `dir`. Errors: kBusy.
  static Task<Result<void>> hold(Site& site, Directory dir, Work work);
  // Returns an id that a snapshot shares with its received copies, and with no other snapshot.
  static Task<Result<std::string>> identify(Site& site, Snapshot snapshot);

  // A missing note is empty. A change is durable when it returns.
  Task<Result<std::string>> get(std::string note);
  Task<Result<void>> set(std::string note, std::string value);

  // Takes the snapshot that the kSnapshot step `sent` names, and gives it the id of `sent`.
  Task<Result<Snapshot>> takeReceived(Step sent);

  Site& site;
  const Directory dir;

 private:
  Ledger(Site& at, Directory of, InodeId file) : site(at), dir(std::move(of)), file_(file) {}
  Task<Result<void>> settle();

  const InodeId file_;
};

}  // namespace cairn::tools::transfer

// Stores the rules of write-once directories, and the queue of files to seal (README.md).
// Part of the state machine; one thread.
#pragma once

#include "mds/state/inode.h"

namespace cairn::mds {

struct State;

struct WormRule {
  InodeId top;
  uint32_t keepSec = 0, afterSec = 0;  // as in schema::WormSet

  [[nodiscard]] int64_t afterNs() const { return afterSec * int64_t{1'000'000'000}; }
};

// Tells the leader to visit a file at the time `dueNs`.
struct WormEntry {
  InodeId top;
  int64_t dueNs = 0;
  InodeId file;
  InodeId dir;           // the file got a name in this directory, and may have lost it since
  uint64_t version = 0;  // the file's change version at the last visit; 0 before the first visit
};

// A view of the database, for one command or query.
class WormRecords {
 public:
  explicit WormRecords(State& state) : state_(state) {}

  // If the directory is gone, the rule's times are 0.
  Result<WormRule> rule(InodeId top);
  // The write-once directories whose inode numbers are above `after`, ascending.
  Result<std::vector<InodeId>> tops(InodeId after, size_t limit);
  // The first directory above `after` that has entries in the queue; 0: none.
  Result<InodeId> nextQueue(InodeId after);
  // The earliest entries of `top` that are due in [fromNs, toNs].
  Result<std::vector<WormEntry>> entries(InodeId top, int64_t fromNs, int64_t toNs, size_t limit);
  // For each name of the file, returns the directories from the name's parent up to the file's
  // write-once directory. If the MDS cannot find all hard links of the file, it assumes that the
  // missing links are in `dir`. The result is empty if the file must not be sealed: it has no name,
  // or it is a working file of one of Cairn's programs.
  Result<std::vector<InodeId>> directoriesAbove(const Inode& file, InodeId dir);

  // Call these only inside a command.
  void put(const WormRule& rule);
  void eraseRule(InodeId top);
  void put(const WormEntry& entry);
  void erase(const WormEntry& entry);

 private:
  Result<std::vector<InodeId>> pathUp(InodeId dir, InodeId top);

  State& state_;
};

Result<WormRule> decodeWormRule(std::string_view key, std::string_view value);

}  // namespace cairn::mds

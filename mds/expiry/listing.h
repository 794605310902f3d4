// Reads one page of a directory listing, and finds the names that are due to expire. The leader's
// scan and `cairn expire ls` both use this code. So the command lists the names that the scan would
// try to remove.
#pragma once

#include "mds/expiry/rules.h"

namespace cairn::mds {

struct DueName {
  InodeId dir;
  std::string name;
  Inode inode;
  WallNs dueNs = 0;
  bool countsOpens = false;  // as ExpiryRule::countsOpens()
};

// The place at which a page begins.
struct ExpiryPlace {
  InodeId dir;
  ExpiryTerms terms;  // in `dir`
  uint64_t cookie = 0;
};

struct DuePage {
  struct Subdirectory {
    std::string name;
    ExpiryPlace place;
  };
  std::vector<DueName> due;
  std::vector<Subdirectory> subdirectories;  // those under the same rule
  uint64_t next = 0;  // the cookie of the next page; 0: this page is the last
};

// Lists the names after `place` that are due by `byNs`. A directory that is gone has none.
// The page ends after `mostDue` such names, unless further names have the same cookie.
Result<DuePage> listDue(StateMachine& state, ExpiryRules rules, const ExpiryPlace& place,
                        WallNs byNs, size_t mostDue = SIZE_MAX);
// Like listDue() above, but takes its arguments from a request, and builds the reply.
Result<OutMessage> listDue(StateMachine& state, schema::ExpiryList::Reader request, WallNs now);

}  // namespace cairn::mds

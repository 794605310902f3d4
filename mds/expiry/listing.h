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

struct DuePage {
  std::vector<DueName> due;
  std::vector<Dentry> subdirectories;  // those under the same rule
  uint64_t next = 0;                   // the cookie of the next page; 0: this page is the last
  bool ruled = false;                  // false: nothing expires in this directory
};

// Lists the names after `cookie` that are due by `byNs`. A directory that is gone has none.
Result<DuePage> listDue(StateMachine& state, ExpiryRules rules, InodeId dir, uint64_t cookie,
                        WallNs byNs);
// Like listDue() above, but takes its arguments from a request, and builds the reply.
Result<OutMessage> listDue(StateMachine& state, schema::ExpiryList::Reader request, WallNs now);

}  // namespace cairn::mds

// Lists, restores and purges the removed names that the MDS keeps (cairn-trash(7)). The MDS checks
// the caller's rights. One reactor thread.
//
// Tools pass the structures in this file to a mount (client/fuse/control.h), so their layout must
// not change. Names end with a zero byte.
#pragma once

#include <array>
#include <vector>

#include "client/core/caller.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/reactor/task.h"

namespace cairn::client {

class OpGate;
class Session;

using TrashName = std::array<char, 256>;

struct TrashItem {
  uint64_t id, ino, size;
  int64_t timeNs;    // of the removal
  uint64_t session;  // with `pid` and `uid`, identifies the process that removed the name
  uint32_t pid, uid;
  uint32_t mode, owner;
  TrashName name;
};

struct TrashPage {
  // The request.
  uint64_t dir;    // a removed directory below `via` (see class Trash); 0: `via` itself
  uint64_t after;  // 0 for the first page. The reply sets it for the next page, or to 0 at the end.
  TrashName name;  // not empty: list only the entries with this name
  // The reply.
  uint32_t count;
  uint32_t hidden;  // the number of other users' entries that this page leaves out
  std::array<TrashItem, 50> items;
};

// The latest removal from a directory whose entry was purged. All zero if there is none.
struct TrashLoss {
  int64_t timeNs;  // these three as in TrashItem
  uint64_t session;
  uint64_t pid;
};

struct TrashRestore {
  uint64_t id;
  TrashName name;  // the name to create
};

struct TrashPurge {
  uint64_t dir;  // as in TrashPage
  uint64_t count;
  std::array<uint64_t, 256> ids;
};

static_assert(sizeof(TrashPage) == 15880 && sizeof(TrashLoss) == 24 &&
              sizeof(TrashRestore) == 264 && sizeof(TrashPurge) == 2064);

// `via` is the existing directory on which the calling process has issued the command. Changes are
// durable on completion.
class Trash {
 public:
  Trash(Session& session, OpGate& gate) : session_(session), gate_(gate) {}

  // Fills in the reply. `page` must outlive the call.
  Task<Result<void>> list(InodeId via, TrashPage& page, Caller caller);
  Task<Result<TrashLoss>> loss(InodeId via, Caller caller);
  // `groups`: the caller's supplementary groups. Errors: see mds/ops/trash_restore.cc.
  Task<Result<void>> restore(InodeId via, TrashRestore what, Caller caller,
                             std::vector<uint32_t> groups);
  // Errors: kPermission if one of the inodes belongs to another user.
  Task<Result<void>> purge(InodeId via, TrashPurge what, Caller caller);

 private:
  Session& session_;
  OpGate& gate_;
};

}  // namespace cairn::client

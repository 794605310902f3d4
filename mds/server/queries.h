// Builds the replies to queries from the current state: lookup, getattr, readdir, readlink,
// extended attributes, chunks, resolve. A method with a `grants` parameter also grants leases, as
// part of the reply. One reactor thread. Nothing here waits. Another session may be writing the
// queried file (Leases::behind). In that case, the caller must wait for the return of the write
// lease before it builds the reply.
#pragma once

#include "mds/server/leases.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class Queries {
 public:
  Queries(StateMachine& state, const Leases& leases) : state_(state), leases_(leases) {}

  using Grants = Leases::Grants;
  // `found` is the result of state.lookup(). `leases` is true if the session can hold leases. If
  // the name does not exist, such a session gets the reply `none`, which it can cache under a lease
  // on the directory. A session that cannot hold leases gets the error kNotFound instead.
  // For `withChunk`, see MdsRequest.withChunk.
  Result<OutMessage> lookup(InodeId parent, const Result<Inode>& found, bool leases, bool withChunk,
                            Grants& grants);
  OutMessage attr(const Inode& inode, Grants& grants);
  // Returns a page of entries from StateMachine::readdir, within the limits of admission.h. If
  // `leases` is true (see lookup()), omits the attributes of files that another session may be
  // writing. If `shown` is set, also omits the attributes for which it returns false.
  using Shown = std::function<bool(const Dentry&, const Inode&)>;
  Result<OutMessage> readdir(schema::Readdir::Reader args, SessionId session, bool leases,
                             bool withChunk, const Shown& shown, Grants& grants);
  Result<OutMessage> readlink(const Inode& inode);
  Result<OutMessage> getxattr(schema::XattrName::Reader args);
  Result<OutMessage> listxattr(InodeId ino);
  Result<OutMessage> chunks(schema::Chunks::Reader args);
  Result<OutMessage> chunkList(schema::ChunkListPlace::Reader after);
  // kNotDirectory if the path goes through a non-directory. Symbolic links are not followed.
  // If `stale` returns true for a directory on the path, the walk stops and returns that directory.
  Result<Inode> resolve(std::string_view path, const std::function<bool(InodeId)>& stale);
  // The reply to an open or lease request: the attributes and the start of the chunk map.
  Result<OutMessage> entry(const Inode& inode, Grants& grants, LeaseMode wanted = LeaseMode::kRead,
                           const Leases::Claim* claim = nullptr);
  // Like entry(), but writes into an existing reply.
  Result<void> writeEntry(schema::Entry::Builder entry, const Inode& inode, Grants& grants,
                          LeaseMode wanted, const Leases::Claim* claim = nullptr);

 private:
  StateMachine& state_;
  const Leases& leases_;
};

}  // namespace cairn::mds

// Converts between MDS messages and the client's types. The functions named read...() may throw
// kj::Exception, so call them inside decode() (decode.h).
#pragma once

#include "client/core/mds_ops.h"

namespace cairn::client {

ServerAttr readAttr(schema::Attr::Reader a);
// The inverse of readAttr(), except for the lease and the pass.
void writeAttr(const ServerAttr& a, schema::Attr::Builder out);
Attr readTimes(InodeId ino, uint32_t type, schema::Times::Reader times);
ChunkAddr readChunkAddr(schema::ChunkRef::Reader ref, uint64_t permit = 0);
ServerEntry readEntry(schema::Entry::Reader entry);
Result<ServerAttr> readAttrReply(const InMessage& m);
Result<ServerEntry> readEntryReply(const InMessage& m);
Result<std::string> readDataReply(const InMessage& m);
Result<ChunkList> readChunksReply(const InMessage& m);
Caller readCaller(schema::Caller::Reader in);
void writeCaller(const Caller& caller, schema::Caller::Builder out);
HeldLock readLock(schema::FileLock::Reader in);
void writeLock(const HeldLock& lock, schema::FileLock::Builder out);
// These write a mutation and its caller.
void writeMake(const MakeRequest& what, schema::MdsRequest::Builder r);
void writeLink(InodeId ino, InodeId parent, const std::string& name, const Caller& caller,
               schema::MdsRequest::Builder r);
void writeRemove(const RemoveRequest& what, schema::MdsRequest::Builder r);
void writeRename(const RenameRequest& what, schema::MdsRequest::Builder r);
void writeSetattr(InodeId ino, const AttrChange& change, schema::MdsRequest::Builder r);

}  // namespace cairn::client

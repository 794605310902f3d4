// Converts between MDS messages and the client's types. The functions named read...() may throw
// kj::Exception, so call them inside decode() (decode.h).
#pragma once

#include "client/core/mds_ops.h"

namespace cairn::client {

ServerAttr readAttr(schema::Attr::Reader a);
Attr readTimes(InodeId ino, uint32_t type, schema::Times::Reader times);
Result<ServerAttr> readAttrReply(const InMessage& m);
Result<ServerEntry> readEntryReply(const InMessage& m);
Result<std::string> readDataReply(const InMessage& m);
Result<ChunkList> readChunksReply(const InMessage& m);
void writeCaller(const Caller& caller, schema::Caller::Builder out);
void writeLock(const HeldLock& lock, schema::FileLock::Builder out);

}  // namespace cairn::client

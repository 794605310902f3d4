// Plain files on the filesystem of KvFactory::files(), which the simulator replaces. Every call
// blocks: a daemon makes it on a pool thread. Errors name the file.
#pragma once

#include "common/base/result.h"

namespace leveldb {
class Env;
}

namespace cairn::audit {

// Fewer bytes than `length` only at the end of the file.
Result<std::string> readPart(leveldb::Env& files, const std::string& path, uint64_t offset,
                             uint64_t length);
Result<uint64_t> sizeOfFile(leveldb::Env& files, const std::string& path);
// Creates a missing file. The bytes are durable when it returns; a new name after syncDirectory().
Result<void> appendDurably(leveldb::Env& files, const std::string& path, std::string_view bytes);
// Atomic, and durable when it returns.
Result<void> replaceFile(leveldb::Env& files, const std::string& path, std::string_view bytes);
Result<void> syncDirectory(leveldb::Env& files, const std::string& directory);

}  // namespace cairn::audit

// Reads and writes plain files. Pass KvFactory::files() as `files`, so that the simulator can
// replace the filesystem. These functions block, so a daemon must call them on its thread pool.
// Each error message contains the name of the file.
#pragma once

#include "common/base/result.h"

namespace leveldb {
class Env;
}

namespace cairn::audit {

// Returns fewer bytes than `length` only at the end of the file.
Result<std::string> readPart(leveldb::Env& files, const std::string& path, uint64_t offset,
                             uint64_t length);
Result<uint64_t> sizeOfFile(leveldb::Env& files, const std::string& path);
// Creates the file if it is missing. The bytes are durable when the call returns. The name of a new
// file is durable only after syncDirectory().
Result<void> appendDurably(leveldb::Env& files, const std::string& path, std::string_view bytes);
// Atomic, and durable when it returns.
Result<void> replaceFile(leveldb::Env& files, const std::string& path, std::string_view bytes);
Result<void> syncDirectory(leveldb::Env& files, const std::string& directory);

}  // namespace cairn::audit

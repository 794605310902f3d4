// The host's file system for LevelDB. Use it instead of leveldb::Env::Default(), which maps tables
// into memory: there an unreadable sector raises SIGBUS. This environment reads them with pread(2),
// so the read fails with an error that names the file. Any thread may use it.
#pragma once

namespace leveldb {
class Env;
}

namespace cairn {

// Never destroyed. A read beyond the end of a random access file fails.
leveldb::Env& hostEnv();

}  // namespace cairn

// The host's file system for LevelDB. Use it instead of leveldb::Env::Default(), which maps tables
// into memory. An unreadable sector in a mapped table raises SIGBUS. hostEnv() reads tables with
// pread(2), so the read fails with an error that names the file. Any thread may use it.
#pragma once

namespace leveldb {
class Env;
}

namespace cairn {

// The returned object is never destroyed. A read beyond the end of a random access file fails.
leveldb::Env& hostEnv();

}  // namespace cairn

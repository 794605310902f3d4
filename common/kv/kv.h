// An ordered key-value store: LevelDB on the host's file system, or on a simulated one that can
// lose unsynced data (sim::SimKvEnv). One reactor thread owns the store. With warm caches, reads
// and writes block that thread for microseconds. sync() runs through Reactor::offload.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/reactor/reactor.h"

namespace leveldb {
class Env;
}

namespace cairn {

class DiskKeys;
class Log;

// Changes that become visible together. If a key is changed twice, the later change wins.
class KvBatch {
 public:
  KvBatch();
  ~KvBatch();
  KvBatch(KvBatch&&) noexcept;
  KvBatch& operator=(KvBatch&&) noexcept;
  void put(std::string_view key, std::string_view value);
  void del(std::string_view key);
  void clear();
  [[nodiscard]] size_t sizeBytes() const;

 private:
  friend class LevelKv;
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

class KvIterator {
 public:
  virtual ~KvIterator() = default;
  virtual void seek(std::string_view key) = 0;  // first key >= `key`
  virtual void seekLast() = 0;
  virtual void next() = 0;
  virtual void prev() = 0;
  [[nodiscard]] virtual bool valid() const = 0;
  [[nodiscard]] virtual std::string_view key() const = 0;  // valid until the iterator moves
  [[nodiscard]] virtual std::string_view value() const = 0;
  // Tells why the iteration stopped. Succeeds if the iterator reached the end of the keys. Fails
  // with kCorrupt or kIo if a read failed.
  [[nodiscard]] virtual Result<void> status() const = 0;
};

class Kv {
 public:
  virtual ~Kv() = default;
  // kNotFound, kCorrupt or kIo on failure.
  virtual Result<std::string> get(std::string_view key) = 0;
  // Writes the batch atomically.
  //   - Once the call has returned, the batch survives a crash of this process.
  //   - The batch is sure to survive a power loss only after sync(). With `durable`, no sync() is
  //     needed, but the call blocks this thread until the disk has the data.
  //   - If a batch survives a power loss, all earlier batches survive too.
  // After a failed write or sync, all later writes and syncs fail until the database is reopened.
  virtual Result<void> write(KvBatch& batch, bool durable = false) = 0;
  // Iterates over a consistent snapshot, which does not show later writes.
  virtual std::unique_ptr<KvIterator> iterate() = 0;
  // Makes durable every batch that was written before the call. Writes may continue meanwhile. Do
  // not close the store until the sync has completed.
  virtual Task<Result<void>> sync() = 0;
};

struct KvOptions {
  size_t writeBufferBytes = 64u << 20;
  size_t cacheBytes = 64u << 20;
  bool createIfMissing = true;
  bool errorIfExists = false;
  // If true, no file is changed or created. Batches can still be written, but they stay in memory
  // and are lost when the Kv is destroyed. The caller must ensure that no other process has the
  // database open.
  bool readOnly = false;
  Log* log = nullptr;  // for warnings while the database is opened
};

// Opens databases. Errors: kBusy if another process has the database open; kCorrupt if it is
// damaged. Both messages include the path.
class KvFactory {
 public:
  virtual ~KvFactory() = default;
  virtual Result<std::unique_ptr<Kv>> open(Reactor& reactor, const std::string& path,
                                           KvOptions options) = 0;
  // Removes a database with all its contents. Fails with kBusy if any process has the database
  // open. Succeeds if the database does not exist.
  virtual Result<void> destroy(const std::string& path) = 0;
  // The file system that holds the databases. Use it for other files that are stored next to the
  // databases (record_file.h).
  virtual leveldb::Env& files() = 0;
  // The same file system, for files that reveal users' file names or data. These files are
  // encrypted if the factory has disk keys.
  virtual leveldb::Env& secretFiles() = 0;
};

// `env` is not owned. nullptr selects the host's file system. If `keys` is set, databases are
// encrypted, and `keys` must outlive the factory. A database that is opened for writing is first
// converted to the current disk key (rekey.h).
std::unique_ptr<KvFactory> makeLevelKvFactory(leveldb::Env* env = nullptr,
                                              const DiskKeys* keys = nullptr);

}  // namespace cairn

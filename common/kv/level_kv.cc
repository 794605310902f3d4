// Kv on LevelDB. The choices:
//   - Bloom filter of 10 bits per key: a get of a missing key (create, lookup of a new name) needs
//     no read in 99 of 100 cases.
//   - 64 MiB write buffer and 32 MiB files: ten million inodes load without stalls above 50 ms.
//   - Snappy: inode and dentry records are half zeros and repeated ids. It costs CPU only in
//     compaction and on a cold read, a few us against the device's 75 us. LevelDB leaves blocks
//     uncompressed if they shrink by less than an eighth (checksums of extents).
//   - paranoid_checks and verify_checksums: a checksum mismatch returns kCorrupt, never data.
#include <cerrno>
#include <cstring>

#include "common/kv/database_files.h"
#include "common/kv/encrypted_env.h"
#include "common/kv/frozen_env.h"
#include "common/kv/gaps.h"
#include "common/kv/host_env.h"
#include "common/kv/kv.h"
#include "common/kv/level_iterator.h"
#include "common/kv/log_order_env.h"
#include "common/kv/rekey.h"
#include "common/kv/remedy.h"
#include "leveldb/cache.h"
#include "leveldb/db.h"
#include "leveldb/filter_policy.h"
#include "leveldb/write_batch.h"

namespace cairn {

// LevelDB keeps no errno, only strerror's text at the end of its message.
Errc codeOf(const leveldb::Status& status) {
  if (status.IsNotFound()) return Errc::kNotFound;
  if (status.IsCorruption()) return Errc::kCorrupt;
  if (status.IsInvalidArgument()) return Errc::kInvalid;
  if (status.IsNotSupportedError()) return Errc::kNotSupported;
  const std::string text = status.ToString();
  for (auto [err, code] : {std::pair{ENOSPC, Errc::kNoSpace},
                           {EDQUOT, Errc::kNoSpace},
                           {EROFS, Errc::kReadOnly},
                           {EACCES, Errc::kAccess},
                           {EPERM, Errc::kPermission}})
    if (text.ends_with(std::strerror(err))) return code;
  return Errc::kIo;
}

Result<void> resultOf(const leveldb::Status& status, const std::string& path) {
  if (status.ok()) return {};
  return fail(codeOf(status), path + ": " + status.ToString());
}

namespace {

std::unique_ptr<EncryptedEnv> encryptedEnv(leveldb::Env* base, const DiskKeys* keys) {
  return keys != nullptr ? std::make_unique<EncryptedEnv>(base, *keys) : nullptr;
}

Error openError(const leveldb::Status& status, const std::string& path, const LogOrderEnv& env,
                const KvOptions& options) {
  const std::string name = "database " + path;
  if (env.lockRefused())
    return Error(Errc::kBusy, name + " is in use by another process: stop that one first");
  switch (Errc code = codeOf(status)) {
    case Errc::kInvalid:
      if (options.errorIfExists && status.ToString().find("exists (") != std::string::npos)
        return Error(Errc::kExists,
                     name + " exists already: remove it, or choose another directory");
      if (!options.createIfMissing && status.ToString().find("does not exist") != std::string::npos)
        return Error(Errc::kNotFound, name + " does not exist: check the path");
      return Error(code, name + " cannot be opened: " + status.ToString());
    case Errc::kNotFound:
      return Error(code, name + " cannot be opened: " + status.ToString() +
                             "; create the directory that holds it");
    case Errc::kCorrupt:
      return Error(code, name + " is damaged: " + status.ToString() +
                             "; restore it from a copy, or " + kRebuildFromReplicas);
    case Errc::kNoSpace:
      return Error(code, name + ": " + status.ToString() + "; free space on its file system");
    case Errc::kReadOnly:
    case Errc::kAccess:
    case Errc::kPermission:
      return Error(code, name + ": " + status.ToString() +
                             "; the daemon's user must be able to write there");
    default:
      return Error(code, name + " cannot be opened: " + status.ToString() + "; check the device");
  }
}

}  // namespace

struct KvBatch::Impl {
  leveldb::WriteBatch batch;
};

KvBatch::KvBatch() : impl_(std::make_unique<Impl>()) {}
KvBatch::~KvBatch() = default;
KvBatch::KvBatch(KvBatch&&) noexcept = default;
KvBatch& KvBatch::operator=(KvBatch&&) noexcept = default;
void KvBatch::put(std::string_view key, std::string_view value) {
  impl_->batch.Put(slice(key), slice(value));
}
void KvBatch::del(std::string_view key) {
  impl_->batch.Delete(slice(key));
}
void KvBatch::clear() {
  impl_->batch.Clear();
}
size_t KvBatch::sizeBytes() const {
  return impl_->batch.ApproximateSize();
}

// Must outlive its iterators and its syncs in flight.
class LevelKv final : public Kv {
 public:
  static Result<std::unique_ptr<Kv>> open(Reactor& reactor, leveldb::Env* base,
                                          const DiskKeys* keys, const std::string& path,
                                          const KvOptions& options) {
    std::unique_ptr<LevelKv> kv(new LevelKv(reactor, base, keys, path, options));
    if (keys != nullptr && !options.readOnly && !options.errorIfExists)
      TRY(rekeyDatabase(*kv->encrypted_, path, options.log));
    leveldb::Options o;
    o.env = &kv->env_;
    o.comparator = &countingComparator();
    o.create_if_missing = options.createIfMissing;
    o.error_if_exists = options.errorIfExists;
    o.paranoid_checks = true;
    o.compression = leveldb::kSnappyCompression;
    o.filter_policy = kv->filter_.get();
    o.block_cache = kv->cache_.get();
    o.write_buffer_size = options.writeBufferBytes;
    o.max_file_size = 32u << 20;
    leveldb::DB* db = nullptr;
    leveldb::Status status = leveldb::DB::Open(o, path, &db);
    if (!status.ok()) return fail(openError(status, path, kv->env_, options));
    kv->db_.reset(db);
    if (kv->frozen_) kv->frozen_->freeze();
    return std::unique_ptr<Kv>(std::move(kv));
  }

  Result<std::string> get(std::string_view key) override {
    std::string value;
    leveldb::Status status = db_->Get(readOptions(), slice(key), &value);
    if (status.ok()) return value;
    if (status.IsNotFound()) return fail(Errc::kNotFound);  // frequent: no message to build
    return fail(codeOf(status), name_ + ": " + status.ToString());
  }

  Result<void> write(KvBatch& batch, bool durable) override {
    leveldb::WriteOptions o;
    o.sync = durable;
    TRY(resultOf(db_->Write(o, &batch.impl_->batch), name_));
    gaps_.written(batch.impl_->batch);
    return {};
  }

  std::unique_ptr<KvIterator> iterate() override {
    auto o = readOptions();
    o.fill_cache = false;  // a scan must not evict the blocks of point reads
    std::unique_ptr<leveldb::Iterator> it(db_->NewIterator(o));
    return skippingGaps(std::make_unique<LevelKvIterator>(std::move(it), name_), gaps_);
  }

  // LevelDB's own synced write would block every writer, and so the reactor's thread, during its
  // fsync. Syncing the current log's file is enough: every record has reached the kernel when
  // write() returns, and older logs are durable (log_order_env.h).
  Task<Result<void>> sync() override {
    std::shared_ptr<LogSink> log = env_.currentLog();
    leveldb::Status status;
    co_await offloaded(reactor_, [this, &log, &status] { status = env_.syncLog(*log); });
    co_return resultOf(status, name_);
  }

 private:
  LevelKv(Reactor& reactor, leveldb::Env* base, const DiskKeys* keys, const std::string& path,
          const KvOptions& options)
      : reactor_(reactor),
        name_("database " + path),
        frozen_(options.readOnly ? std::make_unique<FrozenEnv>(base) : nullptr),
        encrypted_(encryptedEnv(frozen_ ? frozen_.get() : base, keys)),
        env_(frozen_ ? frozen_.get() : base, encrypted_.get()),
        filter_(leveldb::NewBloomFilterPolicy(10)),
        cache_(leveldb::NewLRUCache(options.cacheBytes)) {}
  static leveldb::ReadOptions readOptions() {
    leveldb::ReadOptions o;
    o.verify_checksums = true;
    return o;
  }

  Reactor& reactor_;
  const std::string name_;                         // for messages
  const std::unique_ptr<FrozenEnv> frozen_;        // for a read-only database
  const std::unique_ptr<EncryptedEnv> encrypted_;  // null without disk keys
  LogOrderEnv env_;
  KeyGaps gaps_;
  std::unique_ptr<const leveldb::FilterPolicy> filter_;
  std::unique_ptr<leveldb::Cache> cache_;
  std::unique_ptr<leveldb::DB> db_;  // destroyed first: it uses the members above
};

namespace {

class LevelKvFactory final : public KvFactory {
 public:
  LevelKvFactory(leveldb::Env* env, const DiskKeys* keys)
      : env_(env), keys_(keys), encrypted_(encryptedEnv(env, keys)) {}
  Result<std::unique_ptr<Kv>> open(Reactor& reactor, const std::string& path,
                                   KvOptions options) override {
    // LevelDB would start writing even if files are missing.
    if (env_ == nullptr && !options.createIfMissing && !options.readOnly)
      TRY(completeDatabaseFiles(path, keys_));
    auto kv = LevelKv::open(reactor, env_, keys_, path, options);
    // LevelDB deletes the output of a failed compaction only after it has written new files.
    if (!kv && kv.error().code == Errc::kNoSpace && !options.readOnly) {
      LogOrderEnv reader(env_, encrypted_.get());
      if (removeUnlistedTables(reader, path))
        kv = LevelKv::open(reactor, env_, keys_, path, options);
    }
    // A missing key looks like damage to LevelDB.
    if (std::vector<std::string> names; !kv && files().GetChildren(path, &names).ok())
      for (const std::string& name : names)
        if (name != "LOCK")  // closing it would drop this process's lock
          TRY(checkFileKey(files(), path + "/" + name, keys_));
    return kv;
  }
  Result<void> destroy(const std::string& path) override {
    LogOrderEnv env(env_);
    leveldb::Options o;
    o.env = &env;
    leveldb::Status status = leveldb::DestroyDB(path, o);
    if (!status.ok()) return fail(openError(status, path, env, {}));
    return {};
  }
  leveldb::Env& files() override { return env_ != nullptr ? *env_ : hostEnv(); }
  leveldb::Env& secretFiles() override { return encrypted_ ? *encrypted_ : files(); }

 private:
  leveldb::Env* env_;
  const DiskKeys* keys_;
  const std::unique_ptr<EncryptedEnv> encrypted_;
};

}  // namespace

std::unique_ptr<KvFactory> makeLevelKvFactory(leveldb::Env* env, const DiskKeys* keys) {
  return std::make_unique<LevelKvFactory>(env, keys);
}

}  // namespace cairn

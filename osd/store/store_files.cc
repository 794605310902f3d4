// Making a store and opening its files: superblock, metadata, lock.
#include "common/disk/encrypted_file.h"
#include "common/logging/log.h"
#include "osd/bucket/point_reader.h"
#include "osd/store/chunk_store.h"
#include "osd/store/growth.h"
#include "osd/store/headroom.h"
#include "osd/store/log_move.h"

namespace cairn::osd {

namespace {

KvOptions kvOptions(Env& env, bool writable) {
  KvOptions o;
  o.log = &env.log;
  o.createIfMissing = false;
  o.readOnly = !writable;
  return o;
}

std::string remedyForDamage(const StoreOptions& options) {
  if (options.bucket.objects != nullptr)
    return "; move " + options.directory + " away, and rebuild it from its bucket (cairn-cloud(7))";
  return "; restore the missing or damaged files, or, if other OSDs have its data, remove " +
         options.directory + " and start again: the cluster fills the new store";
}

// The error for a raw device that cannot be used as this store's. The names of disks can change at
// each boot, so the store is probably intact.
std::unexpected<Error> wrongDevice(const StoreOptions& options, Errc code, const std::string& why) {
  return fail(code, "the device of the store in " + options.directory + " cannot be used: " + why +
                        ". If the disk has another name now, set osd.device to that name; the "
                        "names in /dev/disk/by-id do not change. Keep " +
                        options.directory + ": it holds the only metadata of the store");
}

// True if a directory without `block` has other parts of a store. No new store may be made there.
Task<bool> holdsRemains(Env& env, const StoreOptions& options) {
  for (const std::string& path : {logPath(options), ballastPath(options)}) {
    auto file = co_await env.disk.open(path, OpenOptions{.writable = false, .exclusive = false});
    if (file || file.error().code != Errc::kNotFound) co_return true;
  }
  auto kv = env.kv.open(env.reactor, metaPath(options), kvOptions(env, false));
  co_return kv || kv.error().code != Errc::kNotFound;
}

// Tracks the files that create() made, to remove them if it fails.
class Undo {
 public:
  Undo(Env& env, const StoreOptions& options) : env_(env), options_(options) {}

  Task<Result<void>> run() {
    auto files = std::move(files_);
    if (kv_) (void)env_.kv.destroy(metaPath(options_));
    for (auto& path : files) (void)co_await env_.disk.remove(path);
    co_return {};
  }
  void file(std::string path) { files_.insert(files_.begin(), std::move(path)); }
  void kv() { kv_ = true; }

 private:
  Env& env_;
  const StoreOptions& options_;
  std::vector<std::string> files_;  // newest first
  bool kv_ = false;
};

Task<Result<void>> zeroRange(Env& env, File& file, uint64_t from, uint64_t to) {
  Buffer zeros = env.buffers.zeroed(kMiB);
  while (from < to) {
    uint64_t n = std::min<uint64_t>(kMiB, to - from);
    std::vector<Buffer> parts(1, zeros.slice(0, n));
    CO_TRY(co_await file.write(std::move(parts), from, false));
    from += n;
  }
  co_return {};
}

Result<void> planned(const StoreOptions& options, uint64_t sizeBytes, StoreFiles& files) {
  auto layout =
      planLayout(roundDown(sizeBytes, kBlockSize), options.walBytes, options.device.has_value());
  TRY(layout);
  files.superblock = *layout;
  return {};
}

// `block` and `log`. The log is a file of its own because the first write to each preallocated
// block changes the extents of `block`: a synced write to that file would wait for the host file
// system's journal. The log's file is written with zeros once and never changes extents again.
Task<Result<void>> makeFiles(Env& env, const StoreOptions& options, StoreFiles& files, Undo& undo) {
  CO_TRY(planned(options, options.sizeBytes, files));
  OpenOptions o;
  files.superblock.inBucket = options.bucket.objects != nullptr;
  o.createBytes = files.superblock.inBucket
                      ? kHeadBytes + roundUp(options.bucket.spoolBytes, kSegmentBytes)
                      : files.superblock.sizeBytes;
  o.zeroBytes = files.superblock.dataOffset;
  auto file = co_await env.disk.open(blockPath(options), o);
  if (!file && file.error().code == Errc::kExists)
    co_return fail(Errc::kExists, options.directory + " holds a chunk store already");
  CO_TRY(file);
  undo.file(blockPath(options));
  o.createBytes = o.zeroBytes = files.superblock.walBytes;
  auto log = co_await env.disk.open(logPath(options), o);
  CO_TRY(log);
  undo.file(logPath(options));
  files.file = std::move(*file);
  files.log = std::move(*log);
  co_return Result<void>();
}

Task<Result<void>> prepareDevice(Env& env, const StoreOptions& options, StoreFiles& files) {
  auto record = co_await env.disk.open(blockPath(options), OpenOptions{.writable = false});
  if (record) co_return fail(Errc::kExists, options.directory + " holds a chunk store already");
  if (record.error().code != Errc::kNotFound) co_return fail(std::move(record).error());
  auto file = co_await env.disk.open(*options.device, {});
  CO_TRY(file);
  files.file = std::move(*file);
  CO_TRY(planned(options, files.file->size(), files));
  std::optional<DamagedSuperblock> damage;
  auto old = co_await readSuperblock(env, *files.file, *options.device, &damage);
  if (old || old.error().code != Errc::kNotFound)
    co_return fail(Errc::kExists, *options.device +
                                      " holds a chunk store already; to use it for a new one, "
                                      "erase its first MiB with dd(1)");
  if (options.signatureOf) {
    auto signature = options.signatureOf(*options.device);
    CO_TRY(signature);
    if (!signature->empty())
      co_return fail(Errc::kExists, *options.device + " is in use for something else: it holds " +
                                        *signature +
                                        ". If nothing on it is needed any more, erase that with "
                                        "`wipefs --all " +
                                        *options.device + "` and start again");
  }
  CO_TRY(co_await zeroRange(env, *files.file, 0, files.superblock.dataOffset));
  co_return co_await files.file->sync();
}

// From here on, only the superblocks are read and written without encryption.
void encryptFiles(Env& env, StoreFiles& files, const Secret& secret) {
  for (std::unique_ptr<File>* file : {&files.file, &files.cached})
    if (*file)
      *file = std::make_unique<EncryptedFile>(
          std::move(*file), env.buffers, BlockCipher(secret, "block"),
          EncryptedFile::Margins{.plainHeadBytes = kSuperblockCopies * kBlockSize});
  if (files.log) files.log = encryptedLog(env, std::move(files.log), secret);
}

// Returns the secret of an existing store; nullopt if it is not encrypted. If the current disk key
// is new, updates the superblock in memory.
Result<std::optional<Secret>> unlock(Env& env, const StoreOptions& options, StoreFiles& files,
                                     bool writable) {
  std::optional<KeyHeader>& key = files.superblock.key;
  if (!key && env.diskKeys != nullptr && writable)
    return fail(Errc::kInvalid,
                options.directory +
                    ": this store was created without encryption, and cannot use a disk key; start "
                    "it without one. cairn-encryption(7) says how to replace it");
  if (!key) return {};
  const auto secret = DiskKeys::unwrap(env.diskKeys, *key, files.path);
  TRY(secret);
  if (env.diskKeys->isCurrent(*key)) return *secret;
  key = env.diskKeys->wrap(*secret);
  files.superblock.old = true;
  return *secret;
}

// If the store's data is in a bucket, replaces files.file by a BucketFile.
Task<Result<void>> attachBucket(Env& env, const StoreOptions& options, StoreFiles& files,
                                const std::optional<Secret>& secret) {
  const BucketOptions& bucket = options.bucket;
  if (files.superblock.inBucket && bucket.objects == nullptr)
    co_return fail(Errc::kInvalid, options.directory +
                                       ": the data of this store is in a bucket; "
                                       "set osd.bucket and osd.bucket_credentials");
  if (!files.superblock.inBucket && bucket.objects != nullptr)
    co_return fail(Errc::kInvalid, options.directory +
                                       ": the data of this store is on a local "
                                       "disk; unset osd.bucket, or give the bucket a new OSD");
  if (bucket.objects == nullptr) co_return {};
  auto file = std::make_unique<BucketFile>(env, std::move(files.file), files.superblock, bucket,
                                           *files.kv, secret);
  if (auto opened = co_await file->open(); !opened)
    co_return fail(opened.error().code, options.directory + ": " + opened.error().message);
  files.path = file->bucket().url();
  files.inBucket = file.get();
  files.file = std::move(file);
  co_return {};
}

void attachCache(Env& env, const StoreOptions& options, StoreFiles& files) {
  if (files.inBucket ||
      (options.memoryCacheBytes == 0 && !(files.record && options.ssdCacheBytes != 0)))
    return;
  auto cache = std::make_unique<ReadCache>(env, std::move(files.file), options.memoryCacheBytes);
  files.cache = cache.get();
  files.cached = cache->reader();
  files.file = std::move(cache);
}

uint64_t cacheFileBytes(const StoreOptions& options, const Superblock& layout) {
  return roundUp(
      std::clamp(options.ssdCacheBytes, SsdLines::kLeastBytes, layout.dataBlocks * kBlockSize),
      kLineBytes);
}

// Opens the cache's file of an earlier run. If the file does not suit the options, or its space is
// needed, removes it and returns null.
Task<std::unique_ptr<File>> openOldCache(Env& env, const StoreOptions& options,
                                         const Superblock& layout) {
  if (options.ssdCacheBytes != 0) {
    const uint64_t forLog = options.logInDirectory && !layout.logMoved ? layout.walBytes : 0;
    const auto free = co_await env.disk.freeBytes(options.directory);
    auto file = co_await env.disk.open(cachePath(options), {});
    if (file && (*file)->size() == cacheFileBytes(options, layout) &&
        free.value_or(0) >= bytesToSpare(layout) + forLog)
      co_return std::move(*file);
  }
  (void)co_await env.disk.remove(cachePath(options));
  co_return nullptr;
}

Task<Result<void>> createSsdCache(Env& env, const StoreOptions& options, StoreFiles& files) {
  if (!files.record)
    co_return fail(Errc::kInvalid, "the data of this store is not on a device (osd.device)");
  const uint64_t bytes = cacheFileBytes(options, files.superblock);
  auto file =
      co_await createOptionalFile(env, options, files.superblock, cachePath(options), bytes);
  CO_TRY(file);
  files.cache->addSsd(std::move(*file));
  co_return {};
}

// With `point`, the store gets the identity and the contents of that recovery point.
Task<Result<void>> makeStore(Env& env, const StoreOptions& options, Uuid cluster,
                             PointReader* point, Undo& undo) {
  auto made = co_await env.disk.makeDirectory(options.directory);
  CO_TRY(made);
  if (*made) undo.file(options.directory);
  StoreFiles files;
  if (options.device)
    CO_TRY(co_await prepareDevice(env, options, files));
  else
    CO_TRY(co_await makeFiles(env, options, files, undo));
  (void)co_await env.disk.remove(cachePath(options));  // an earlier store may have left plaintext
  Superblock& layout = files.superblock;
  layout.store = {env.random.next(), env.random.next()};
  layout.cluster = cluster;
  if (point != nullptr) {
    layout = point->superblock();
    if (point->secret()) encryptFiles(env, files, *point->secret());
  } else if (env.diskKeys != nullptr) {
    const Secret secret = env.diskKeys->newSecret();
    layout.key = env.diskKeys->wrap(secret);
    encryptFiles(env, files, secret);
  }

  OpenOptions ballast;
  ballast.createBytes = ballastBytes(layout);
  auto reserved = co_await env.disk.open(ballastPath(options), ballast);
  CO_TRY(reserved);
  undo.file(ballastPath(options));

  KvOptions kvo;
  kvo.errorIfExists = true;
  auto kv = env.kv.open(env.reactor, metaPath(options), kvo);
  CO_TRY(kv);
  undo.kv();
  KvBatch batch;
  if (point != nullptr) {
    CO_TRY(co_await point->copyTo(**kv));
    batch.put(keys::note(RebuiltStore::kNote), "1");
  }
  batch.put(keys::kIdentity, StoreIdentity{layout.store, cluster}.encode());
  CO_TRY((*kv)->write(batch, true));
  CO_TRY(co_await RingLog::format(env, files.logFile(), layout.wal(), layout.store));
  if (layout.inBucket && point == nullptr) {
    Bucket bucket(env, *options.bucket.objects, layout.store);
    CO_TRY(co_await bucket.prepare());
  }
  // The superblocks come last, because they mark the store as complete.
  CO_TRY(co_await writeSuperblocks(env, *files.file, layout));
  if (options.device) {
    OpenOptions o;
    o.createBytes = kBlockSize;
    auto record = co_await env.disk.open(blockPath(options), o);
    if (record) {
      undo.file(blockPath(options));
      std::vector<Buffer> parts(1, env.buffers.get(kBlockSize));
      encodeDeviceRecord(*options.device, parts[0].bytes());
      auto written = co_await (*record)->write(std::move(parts), 0, true);
      if (!written) record = fail(std::move(written).error());
    }
    if (!record) {
      (void)co_await zeroRange(env, *files.file, 0, kSuperblockCopies * kBlockSize);
      (void)co_await files.file->sync();
      co_return fail(std::move(record).error());
    }
  }
  co_return {};
}

// Restores the space that a sparse copy has lost, and a removed ballast. It leaves more space free
// than the ballast has, so it never takes back what an operator freed by removing the ballast.
// It ends at the first failure, because the later files matter less.
Result<void> reserveFiles(const StoreOptions& options, const Superblock& layout,
                          uint64_t blockFileBytes, const File* oldCache) {
  const uint64_t spareBytes = bytesToSpare(layout);
  if (layout.ownLogFile()) TRY(options.reserveAgain(logPath(options), layout.walBytes, spareBytes));
  if (layout.walOffset == 0)
    TRY(options.reserveAgain(blockPath(options), blockFileBytes, spareBytes));
  TRY(options.reserveAgain(ballastPath(options), ballastBytes(layout), spareBytes));
  if (oldCache) TRY(options.reserveAgain(cachePath(options), oldCache->size(), spareBytes));
  return {};
}

// The steps of opening a store that change its files.
Task<Result<void>> updateFiles(Env& env, const StoreOptions& options, StoreFiles& files,
                               const std::optional<Secret>& secret, uint64_t blockFileBytes,
                               std::unique_ptr<File> oldCache) {
  const Superblock& layout = files.superblock;
  const bool movesLog = layout.walOffset != 0 && layout.logMoved != options.logInDirectory;
  // Rewrite the damaged copy. If that fails, the good copy is still enough.
  if (files.damagedSuperblock) {
    auto mended = co_await writeSuperblock(env, *files.file, layout, files.damagedSuperblock->copy);
    if (layout.old || movesLog) CO_TRY(mended);  // never overwrite the only good copy
  }
  // The new version or size must be durable before any write depends on it.
  if (layout.old) CO_TRY(co_await writeSuperblocks(env, *files.file, layout));
  if (movesLog) CO_TRY(co_await moveLog(env, options, files, secret));
  if (!layout.ownLogFile()) (void)co_await env.disk.remove(logPath(options));
  if (options.reserveAgain) {
    Result<void> reserved;
    const auto reserve = [&] {
      reserved = reserveFiles(options, layout, blockFileBytes, oldCache.get());
    };
    co_await offloaded(env.reactor, reserve);
    if (!reserved && oldCache) {
      oldCache.reset();
      (void)co_await env.disk.remove(cachePath(options));
      co_await offloaded(env.reactor, reserve);
    }
    if (!reserved)
      env.log.warning("the store's space is not fully reserved: free some space, then restart",
                      {{"reason", reserved.error().message}});
  }
  if (oldCache)
    files.cache->addSsd(std::move(oldCache));
  else if (options.ssdCacheBytes != 0)
    if (auto added = co_await createSsdCache(env, options, files); !added)
      env.log.warning("the OSD starts without its SSD cache: check osd.ssd_cache",
                      {{"reason", added.error().message}});
  co_return {};
}

}  // namespace

std::unique_ptr<File> encryptedLog(Env& env, std::unique_ptr<File> log, const Secret& secret) {
  return std::make_unique<EncryptedFile>(std::move(log), env.buffers, BlockCipher(secret, "log"),
                                         EncryptedFile::Margins{});
}

Task<Result<std::unique_ptr<File>>> createOptionalFile(Env& env, const StoreOptions& options,
                                                       const Superblock& layout, std::string path,
                                                       uint64_t bytes) {
  (void)co_await env.disk.remove(path);
  const auto free = co_await env.disk.freeBytes(options.directory);
  CO_TRY(free);
  const uint64_t needed = bytes + bytesToSpare(layout);
  if (*free < needed)
    co_return fail(Errc::kNoSpace, path + " and the metadata need " +
                                       std::to_string(needed / kMiB) + " MiB, but only " +
                                       std::to_string(*free / kMiB) + " MiB are free");
  co_return co_await env.disk.open(path, OpenOptions{.createBytes = bytes});
}

Task<Result<void>> Store::create(Env& env, StoreOptions options, Uuid cluster) {
  Undo undo(env, options);
  auto made = co_await makeStore(env, options, cluster, nullptr, undo);
  if (!made) (void)co_await undo.run();
  co_return made;
}

Task<Result<RebuiltStore>> Store::rebuild(Env& env, StoreOptions options, Uuid store) {
  auto block = co_await env.disk.open(blockPath(options),
                                      OpenOptions{.writable = false, .exclusive = false});
  if (!block && block.error().code != Errc::kNotFound) co_return fail(block.error());
  if (block || co_await holdsRemains(env, options))
    co_return fail(Errc::kExists,
                   options.directory +
                       " holds a store, or parts of one, which may be newer than the bucket's "
                       "recovery point; if the OSD cannot start on it, move it away and try again");
  PointReader point(env, *options.bucket.objects, store);
  CO_TRY(co_await point.open());
  options.walBytes = point.superblock().walBytes;
  options.sizeBytes = point.superblock().sizeBytes + options.walBytes;
  Undo undo(env, options);
  auto made = co_await makeStore(env, options, point.superblock().cluster, &point, undo);
  if (!made) (void)co_await undo.run();
  CO_TRY(made);
  co_return RebuiltStore{point.osd(), point.takenNs(), point.missingObjects()};
}

Task<Result<StoreFiles>> openStoreFiles(Env& env, StoreOptions options, bool writable) {
  StoreFiles out;
  out.path = blockPath(options);
  OpenOptions o;
  o.writable = writable;
  auto file = co_await env.disk.open(out.path, o);
  if (!file && file.error().code == Errc::kNotFound) {
    if (co_await holdsRemains(env, options))
      co_return fail(Errc::kCorrupt, out.path + " is missing, but other parts of the store exist" +
                                         remedyForDamage(options));
    co_return fail(
        Errc::kNotFound,
        options.directory + " holds no chunk store: create one there, or check the path");
  }
  CO_TRY(file);
  Buffer block = env.buffers.get(kBlockSize);
  if ((*file)->size() < kSuperblockCopies * kBlockSize) {
    if ((*file)->size() < kBlockSize)
      co_return fail(Errc::kCorrupt, out.path + " is too short" + remedyForDamage(options));
    CO_TRY(co_await (*file)->read(block, 0));
    auto device = decodeDeviceRecord(block.bytes());
    if (!device)
      co_return fail(Errc::kCorrupt, out.path + " is neither a store nor a reference to a device" +
                                         remedyForDamage(options));
    out.record = std::move(*file);
    out.path = options.device.value_or(*device);
    file = co_await env.disk.open(out.path, o);
    if (!file && file.error().code == Errc::kNotFound)  // kNotFound would mean "no store"
      co_return wrongDevice(options, Errc::kUnavailable, out.path + " does not exist");
    if (!file && file.error().code == Errc::kBusy)
      co_return wrongDevice(options, Errc::kBusy, file.error().message);
    CO_TRY(file);
  }
  out.file = std::move(*file);
  auto superblock = co_await readSuperblock(env, *out.file, out.path, &out.damagedSuperblock);
  if (!superblock && superblock.error().code == Errc::kNotFound && out.record)
    co_return wrongDevice(
        options, Errc::kCorrupt,
        out.path + " has no superblock, so it is another disk or was overwritten");
  if (!superblock && superblock.error().code == Errc::kNotFound)
    co_return fail(Errc::kCorrupt, out.path +
                                       " has no superblock: its creation was interrupted, or "
                                       "it was overwritten" +
                                       remedyForDamage(options));
  CO_TRY(superblock);
  out.superblock = *superblock;
  auto secret = unlock(env, options, out, writable);
  CO_TRY(secret);

  // This comes first, so that LevelDB finds room on a full file system.
  std::unique_ptr<File> oldCache;
  if (writable && out.record) oldCache = co_await openOldCache(env, options, out.superblock);
  auto kv = env.kv.open(env.reactor, metaPath(options), kvOptions(env, writable));
  if (!kv && kv.error().code == Errc::kNotFound)
    co_return fail(Errc::kCorrupt, "the metadata of the store is gone: " + kv.error().message +
                                       remedyForDamage(options));
  CO_TRY(kv);
  out.kv = std::move(*kv);
  auto identity = out.kv->get(keys::kIdentity);
  std::optional<StoreIdentity> id;
  if (identity) id = StoreIdentity::decode(*identity);
  if (!id) {
    if (!identity && identity.error().code != Errc::kNotFound) CO_TRY(identity);
    co_return fail(Errc::kCorrupt, metaPath(options) + " does not say which store it belongs to" +
                                       remedyForDamage(options));
  }
  if (id->store != out.superblock.store && out.record)
    co_return wrongDevice(
        options, Errc::kWrongCluster,
        out.path + " holds store " + out.superblock.store.text() + ", not " + id->store.text());
  if (id->store != out.superblock.store || id->cluster != out.superblock.cluster)
    co_return fail(Errc::kWrongCluster, metaPath(options) + " belongs to store " +
                                            id->store.text() + " of cluster " + id->cluster.text() +
                                            ", but " + out.path + " is store " +
                                            out.superblock.store.text() + " of cluster " +
                                            out.superblock.cluster.text() +
                                            ": use the metadata and the data of the same store");
  if (out.superblock.ownLogFile()) {
    auto log = co_await env.disk.open(logPath(options), o);
    if (!log && log.error().code == Errc::kNotFound)
      co_return fail(Errc::kCorrupt, "the log of the store is gone: " + log.error().message +
                                         remedyForDamage(options));
    CO_TRY(log);
    out.log = std::move(*log);
  }
  auto applied = out.kv->get(keys::kApplied);
  if (applied)
    out.applied = Decoder(*applied).get<uint64_t>();
  else if (applied.error().code != Errc::kNotFound)
    CO_TRY(applied);
  auto osd = out.kv->get(keys::kOsdId);
  if (osd)
    out.osdId = OsdId(Decoder(*osd).get<uint32_t>());
  else if (osd.error().code != Errc::kNotFound)
    CO_TRY(osd);
  if (writable) CO_TRY(co_await prepareGrowth(env, options, out));
  const uint64_t localBytes = out.superblock.inBucket ? out.file->size() : out.superblock.sizeBytes;
  CO_TRY(co_await attachBucket(env, options, out, *secret));
  if (writable) attachCache(env, options, out);
  if (*secret) encryptFiles(env, out, **secret);  // so a bucket and a cache get only ciphertext
  if (out.superblock.logMoved) CO_TRY(co_await checkProgress(env, options, out));
  if (writable)
    CO_TRY(co_await updateFiles(env, options, out, *secret, localBytes, std::move(oldCache)));
  co_return out;
}

}  // namespace cairn::osd

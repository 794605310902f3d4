#include "client/core/mount.h"

#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "common/wire/cluster_key.h"

namespace cairn::client {

namespace {
// The assumed rate at which the kernel drops pages. 4 GiB/s was measured on a busy machine.
constexpr uint64_t kDropBytesPerSec = kGiB;
}  // namespace

Mount::Mount(Env& env, Options options, MountInfo info)
    : env_(env),
      options_(std::move(options)),
      stop_(env.reactor),
      scope_(env.reactor),
      gate_(env.reactor),
      links_(env, scope_),
      session_(
          env, options_, std::move(info), stop_,
          Session::Hooks{
              .holdings =
                  [this] {
                    files_.doubtAccesses();  // pushes may have been lost
                    mds_.names().doubtAttrs();
                    leases_.reconnecting();
                    return Session::Holdings{.open = files_.openInodes(),
                                             .read = leases_.all(LeaseMode::kRead),
                                             .write = leases_.all(LeaseMode::kWrite),
                                             .shared = leases_.all(LeaseMode::kShared),
                                             .locks = locks_.reclaim(),
                                             .serial = leases_.lastSerial()};
                  },
              .onReclaimed = [this](uint64_t serial) { leases_.reclaimed(serial); },
              .onExpired =
                  [this] {
                    std::vector<InodeId> written = leases_.all(LeaseMode::kWrite);
                    for (InodeId ino : leases_.all(LeaseMode::kShared)) written.push_back(ino);
                    ++core_.stats.lostSessions;
                    if (queue_.size() != 0) ++core_.stats.lostWrites;
                    if (options_.relocks) relocker_.sessionLost();
                    io_.sessionLost();
                    queue_.sessionLost();
                    delegations_.sessionLost();
                    leases_.sessionLost();
                    files_.sessionLost(written);
                    locks_.sessionLost();
                    access_.sessionLost();
                    if (onSessionLost) onSessionLost();
                  },
              .onOpened =
                  [this](SessionId id) {
                    links_.identify(session_.cluster(), id.value);
                    core_.cluster = session_.cluster();
                    core_.timeline = session_.timeline();
                    io_.sessionOpened(id);
                    // If this machine was suspended, its estimate of the MDS's time is behind.
                    if (maps_.mdsTimeNs() != 0) maps_.poke();
                    if (options_.onSession) options_.onSession(id);
                  },
              .onMapChanged = [this](MapEpoch epoch) { maps_.announced(epoch); },
              .onRecall = [this](InodeId ino, uint64_t serial,
                                 bool toRead) { scope_.spawn(answerRecall(ino, serial, toRead)); },
              .onLockGranted = [this](uint64_t id, uint64_t serial) { locks_.granted(id, serial); },
              .onLockProbe = [this](InodeId ino,
                                    uint64_t serial) { scope_.spawn(answerProbe(ino, serial)); },
              .onAccessed =
                  [this](std::vector<InodeId> inodes) {
                    scope_.spawn(noteAccesses(std::move(inodes)));
                  },
              .onAnswered = [this](TimePoint sentAt) { leases_.renewed(sentAt, maps_.lease()); },
              .onBarrier =
                  [this](MapEpoch epoch) {
                    if (io_.raiseBarrier(epoch)) files_.doubtData();
                    maps_.announced(epoch);
                  },
              .inUse =
                  [this](InodeId ino) {
                    return leases_.held(ino) != LeaseMode::kNone || files_.find(ino) ||
                           (kernel_.hasInode && kernel_.hasInode(ino));
                  },
              .admit = [this](const Session::Fill& request) { return queue_.admit(request); },
              .allowChange = [this] { return losses_.allowChange(); },
          }),
      maps_(env, session_, stop_, scope_,
            [this](const ClusterMap& map) {
              links_.follow(map);
              io_.mapChanged(map);
            }),
      leases_(
          env_, stop_, scope_,
          LeaseTable::Hooks{
              .writeBack = [this](InodeId ino) { return writeBack(ino); },
              .forget = [this](InodeId ino) { return kernel_.forget(ino); },
              .mapped = [this](InodeId ino) { return files_.mapped(ino); },
              .writeInTheWay = [this](InodeId ino) { return files_.writeInTheWay(ino); },
              .send = [this](std::vector<LeaseReturn> l) { return sendReturns(std::move(l)); },
              .keep = [this](InodeId ino) { return files_.keepsLease(ino) || queue_.affects(ino); },
              .lapsesEarly = [this] { return muchToForget(); },
              .lapsed = [this] { leasesLapsed(); },
              .dropped =
                  [this](InodeId ino) {
                    mds_.names().drop(ino);
                    delegations_.drop(ino);
                  },
              .worthKeeping = [this](InodeId ino) { return worthKeeping(ino); },
              .crowded = [this] { return crowded(); },
          }),
      queue_(env_, stop_, session_, losses_,
             ChangeQueue::Hooks{
                 .stored = [this](ServerEntry entry) { batchStored(std::move(entry)); },
                 .revoked = [this] { delegations_.dropAll(); },
             }),
      mds_(session_, leases_, queue_, reports_,
           options_.metadataCacheBytes + NameCache::kLimitBytes),
      io_(env, options_, maps_, links_, throttle_, stop_),
      cache_(env.reactor, env.buffers, options_.cacheBytes),
      budget_(env.reactor, options_.writeBufferBytes),
      kernel_(core_, files_),
      core_{.env = env_,
            .options = options_,
            .stop = stop_,
            .mds = mds_,
            .leases = leases_,
            .io = io_,
            .cache = cache_,
            .diskCache = diskCache_,
            .budget = budget_,
            .throttle = throttle_,
            .losses = losses_,
            .warnings = warnings_,
            .scope = scope_,
            .kernel = kernel_.files(),
            .onPending = {},
            .onScarceRoom = {},
            .dropPages = [this](InodeId ino) { return kernel_.forget(ino); },
            .mdsTimeNs = [this] { return maps_.mdsTimeNs(); }},
      files_(core_),
      locks_(env_, mds_, stop_),
      access_(env_, stop_, scope_, mds_, options_.access,
              AccessTimes::Hooks{
                  .unsettled =
                      [this](InodeId ino) {
                        auto file = files_.find(ino);
                        return (file && file->pending()) || queue_.affects(ino);
                      },
                  .taken =
                      [this](InodeId ino, int64_t atNs) {
                        if (auto file = files_.find(ino)) file->accessed(atNs);
                        mds_.names().accessed(ino, atNs);
                      },
                  .doubted = [this](InodeId ino) { doubtAccess(ino); },
              }),
      ended_(env.reactor) {}

Mount::~Mount() {
  CAIRN_ASSERT(ended_.isSet(), "a mount ends by unmount() or abandon()");
}

Task<Result<std::unique_ptr<Filesystem>>> Filesystem::mount(Env& env, Options options,
                                                            MountInfo info) {
  if (options.mds.empty()) co_return fail(Errc::kInvalid, "no address of an MDS was given");
  CAIRN_ASSERT(!options.batches || options.requestTimeout == Duration::zero(),
               "a batched change cannot time out");
  const bool takesUserKey = options.localUser.has_value();
  auto mount = std::make_unique<Mount>(env, std::move(options), std::move(info));
  CO_TRY(co_await mount->start());
  if (hasUserKey(env) && !takesUserKey) {  // the key may have been found only now
    (void)co_await mount->unmount();
    co_return fail(Errc::kPermission,
                   "this key is limited to a user, so it works only for mounts and libcairn; use a "
                   "key without a user");
  }
  co_return std::unique_ptr<Filesystem>(std::move(mount));
}

Result<void> Mount::health() const {
  if (!leases_.standing()) return fail(Errc::kUnavailable, "no metadata server answers");
  return {};
}

WallNs Mount::mdsTimeNs() const {
  const WallNs estimate = maps_.mdsTimeNs();
  return estimate != 0 ? estimate : env_.reactor.wallNow();
}

Task<Result<void>> Mount::openDiskCache() {
  if (options_.diskCache.empty()) co_return Result<void>{};
  const auto cache = co_await diskCache_.open(options_.diskCache, options_.diskCacheBytes,
                                              options_.diskCacheKeys.get());
  if (cache) co_return cache;
  const Error& e = cache.error();
  co_return fail(
      e.code, "disk cache: " + e.message +
                  (e.code == Errc::kBusy ? ", or give this client a disk_cache of its own" : ""));
}

// Programs are using the mount already, so they must not wait for the cache or fail with it.
Task<void> Mount::reopenDiskCache() {
  if (const auto opened = co_await openDiskCache(); !opened)
    env_.log.error("the mount goes on without its disk cache", {{"reason", opened.error().text()}});
  reopening_ = false;
  reopened_.set();
}

Task<bool> Mount::awaitOpenDiskCache(Duration patience) {
  if (reopening_) (void)co_await reopened_.waitFor(patience);
  co_return !reopening_;
}

Task<Result<void>> Mount::connect() {
  CO_TRY(co_await openDiskCache());
  auto opened = co_await session_.open(options_.connectTimeout);
  if (opened) opened = co_await maps_.refresh();
  if (opened || opened.error().code != Errc::kIo) co_return opened;
  // Operations and keepalives open a session when there is none, and a keepalive brings the map.
  if (options_.connectsLater) co_return Result<void>{};
  // The connect timeout has passed; the message names the cause.
  co_return fail(Errc::kUnavailable, opened.error().message);
}

void Mount::obey(const ClusterLimits& limits) {
  if (!throttle_.obey(limits)) return;
  env_.log.info("the cluster has changed this mount's rate limits",
                {{"read", limits.data.readBytesPerSec},
                 {"write", limits.data.writeBytesPerSec},
                 {"iops", limits.data.requestsPerSec},
                 {"metadata", limits.metadataPerSec}});
}

Task<Result<void>> Mount::start() {
  session_.limitBy(throttle_);
  throttle_.setMetadataLimit(options_.metadataLimit);
  if (options_.obeysClusterLimits) maps_.onLimits = [this](const auto& limits) { obey(limits); };
  Result<void> ready = throttle_.set(options_.limits);
  if (ready && !options_.resumes) ready = co_await connect();
  if (!ready) {
    co_await abandon();
    co_return ready;
  }
  if (options_.parallelWrites) locks_.beforeUnlock = [this] { return files_.flushShared(); };
  maps_.unreached = [this] { return links_.unreached(); };
  maps_.activity = [this] { return activity(); };
  maps_.load = [this] { return kernelCache().files().load; };
  scope_.spawn(maps_.keepAlive());
  scope_.spawn(files_.flushAging());
  scope_.spawn(reports_.run());
  scope_.spawn(leases_.returnUnused());
  scope_.spawn(leases_.watchTime());
  scope_.spawn(access_.run());
  if (options_.batches) scope_.spawn(queue_.run());
  if (options_.resumes)
    scope_.spawn(reopenDiskCache());
  else
    env_.log.info("mounted",
                  {{"session", session_.id().value}, {"epoch", maps_.map()->epoch.value}});
  co_return Result<void>{};
}

Task<Result<void>> Mount::unmount() {
  if (ending_) {
    co_await ended_.wait();
    co_return lost_;
  }
  ending_ = true;
  throttle_.lift();
  gate_.close();
  co_await gate_.drained();
  (void)co_await queue_.flush();  // a loss shows in losses_ or in lost_
  auto flushed = co_await files_.flushAll();
  if (core_.backgroundCounts != 0) (void)co_await core_.allCounted.waitFor(kCountPatience);
  if (flushed) flushed = losses_.changesIntact();
  if (flushed) flushed = lost_;  // if abandon() came meanwhile
  co_await access_.finish();
  co_await session_.end();
  co_await shutDown();
  co_return flushed;
}

ClientStats Mount::stats() const {
  ClientStats now = core_.stats;
  now.bufferedBytes = budget_.usedBytes();
  now.cachedBytes = cache_.usedBytes();
  return now;
}

Activity Mount::activity() const {
  Activity a = Activity::mine(env_);
  const MetricsRegistry::Sum ops = env_.metrics.allOps();
  a.ops = ops.count;
  a.opsUs = static_cast<uint64_t>(ops.seconds * 1e6);
  a.readBytes = core_.stats.readBytes;
  a.writtenBytes = core_.stats.writtenBytes;
  return a;
}

// Yields first, so that replies that preceded the recall on the connection are processed before it.
Task<void> Mount::answerRecall(InodeId ino, uint64_t serial, bool toRead) {
  co_await yield(env_.reactor);
  if (!toRead) {
    access_.hurry(ino);
    returnFilesIn(ino);
  }
  leases_.recalled(ino, serial, toRead);
}

// Sends the whole queue. That is how a snapshot finds the new files below a recalled directory.
Task<void> Mount::writeBack(InodeId ino) {
  if (leases_.soft(ino)) delegations_.drop(ino);  // no other client has asked for the inode
  delegations_.recalled(ino);
  (void)co_await queue_.flush();  // fails if the session ends, with its leases
  co_await files_.writeBack(ino);
}

void Mount::batchStored(ServerEntry entry) {
  mds_.enterUnderLease(entry.attr);
  const auto file = files_.find(entry.attr.ino);
  if (!file) return;
  if (entry.chunks.chunks.empty())
    file->learn(entry.attr);
  else
    file->learn(entry, file->asking());
}

Task<void> Mount::closesHeard(InodeId ino) {
  // The hook waits for the file's reads and writes, and these may be waiting for the relocker.
  if (core_.kernel.onHearCloses && !relocker_.busy(ino)) co_await core_.kernel.onHearCloses(ino);
  co_await locks_.closesTold(ino);
}

Task<void> Mount::answerProbe(InodeId ino, uint64_t serial) {
  co_await closesHeard(ino);
  (void)co_await mds_.lockProbed(ino, serial);  // fails if the session ends, with its locks
}

// Yields to keep the message order, like answerRecall().
Task<void> Mount::noteAccesses(std::vector<InodeId> inodes) {
  co_await yield(env_.reactor);
  access_.readElsewhere(inodes);
}

void Mount::doubtAccess(InodeId ino) {
  // The kernel is not notified: its attributes expire within seconds (mayCache), and an
  // invalidation has side effects (edge.h).
  if (auto file = files_.find(ino)) file->doubtAccess();
  mds_.names().doubtAttr(ino);
}

Task<void> Mount::sendReturns(std::vector<LeaseReturn> leases) {
  (void)co_await mds_.returnLeases(std::move(leases));  // fails if the session and leases end
}

// After our leases lapse, the MDS holds other clients back for a quarter of the lease period.
// Returns true if the kernel may need longer to drop its pages. They are then dropped early, and
// those cached again are dropped at the lapse.
bool Mount::muchToForget() const {
  const auto spareMs = static_cast<uint64_t>(maps_.lease() / 4 / Duration(1ms));
  return files_.shownBytes() > kDropBytesPerSec / 1000 * spareMs;
}

// Covers all mappings, because a mapped file is open.
void Mount::leasesLapsed() {
  env_.log.info("no reply from the MDS: dropping the kernel's cache of open files");
  budget_.wake();
  for (InodeId ino : files_.openInodes()) scope_.spawn(kernel_.forget(ino));
}

Task<void> Mount::abandon() {
  // Count first: a canceled flush drops its data without recording an error.
  if (lost_) lost_ = unflushed();
  stop_.set();
  gate_.close();
  throttle_.lift();
  budget_.wake();
  maps_.news().fire();
  files_.stop();
  leases_.wake();
  queue_.wake();
  locks_.wake();
  access_.wake();
  if (ending_) {
    co_await ended_.wait();
    co_return;
  }
  ending_ = true;
  co_await shutDown();
}

Result<void> Mount::unflushed() const {
  if (queue_.size() != 0)
    return fail(Errc::kIo,
                std::to_string(queue_.size()) + " batched changes were not acknowledged");
  const size_t files = files_.pendingFiles();
  if (files == 0) return {};
  return fail(Errc::kIo, std::to_string(files) + " files had data that was not written back");
}

Task<void> Mount::shutDown() {
  stop_.set();
  budget_.wake();
  maps_.news().fire();
  files_.stop();
  leases_.wake();
  queue_.wake();
  locks_.wake();
  access_.wake();
  co_await session_.close();
  co_await links_.close();
  co_await gate_.drained();
  co_await scope_.join();
  co_await diskCache_.close();
  files_.abandon();
  ended_.set();
}

}  // namespace cairn::client

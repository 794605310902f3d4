#include "tools/cairn/speed/bench_run.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <atomic>
#include <csignal>
#include <deque>
#include <filesystem>
#include <mutex>
#include <thread>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/speed/bench_files.h"
#include "tools/cairn/speed/bench_report.h"
#include "tools/cairn/stop_signals.h"

namespace cairn::tools::speed {

namespace {

constexpr uint64_t kDefaultSizeBytes = 1 * kGiB;
constexpr uint64_t kDefaultFiles = 2000;
constexpr Duration kDefaultRandomTime = 3s;
// With the default amounts, a test ends after this time, even on a slow filesystem.
constexpr Duration kDefaultTestTime = 6s;
constexpr Duration kUnlimited = Duration::max();

struct BenchAmounts {
  uint64_t mebibytes = 0, files = 0;
};

Result<BenchAmounts> amountsThatFit(const BenchOptions& o) {
  const std::string name = quotedName(o.directory);
  struct statvfs fs{};
  if (::statvfs(o.directory.c_str(), &fs) != 0) return fail(errnoError(errno, name));
  // Some filesystems report no capacity.
  const uint64_t freeBytes = fs.f_blocks == 0 ? UINT64_MAX : fs.f_bavail * fs.f_frsize;
  const uint64_t size = o.sizeBytes != 0 ? o.sizeBytes : std::min(kDefaultSizeBytes, freeBytes / 2);
  const BenchAmounts amounts{std::max<uint64_t>(size / kMiB, o.threads),
                             o.files != 0 ? o.files : kDefaultFiles};
  const uint64_t needed = amounts.mebibytes * kMiB + amounts.files * kBlockSize;
  if (needed > freeBytes - freeBytes / 10)
    return fail(Errc::kNoSpace, name + " has " + formatBytes(freeBytes) + " free; the tests need " +
                                    formatBytes(needed) +
                                    ", and leave a tenth free; give a smaller --size, or fewer "
                                    "--files or --threads");
  if (fs.f_files != 0 && amounts.files + 2 * o.threads + 1 > fs.f_favail)
    return fail(Errc::kNoSpace, name + " has room for only " + std::to_string(fs.f_favail) +
                                    " more files; give fewer --files");
  return amounts;
}

Result<void> checkCall(int returned, const char* action, const std::string& path) {
  if (returned == 0) return {};
  const int err = errno;
  return fail(errnoError(err, std::string("cannot ") + action + " " + quotedName(path)));
}

// The state of one thread. It has a directory with one large file and its share of the small ones.
struct BenchWorker {
  BenchWorker(uint32_t n, const std::string& top)
      : number(n), directory(top + "/" + std::to_string(n)) {}
  [[nodiscard]] std::string largePath() const { return directory + "/large"; }
  [[nodiscard]] std::string smallPath(uint64_t i) const {
    return directory + "/" + std::to_string(i);
  }
  Result<void> openLarge(int flags) {
    auto file = BenchFile::open(largePath(), flags, 0, data);
    TRY(file);
    large = std::move(*file);
    return {};
  }
  uint64_t randomBlock() { return random.below(mebibytes * kMiB / kBlockSize) * kBlockSize; }

  const uint32_t number;
  const std::string directory;
  SeededRandom random{systemRandom64()};
  BenchData data{random.next()};
  std::unique_ptr<BenchFile> large;
  uint64_t mebibytes = 0, files = 0;  // written so far
};

class Bench {
 public:
  Bench(const BenchOptions& options, BenchAmounts amounts, const std::string& top)
      : o_(options), amounts_(amounts), report_(options.directory, options.threads, options.json) {
    for (uint32_t n = 0; n < o_.threads; ++n) workers_.emplace_back(n, top);
  }

  Result<void> run() {
    for (BenchWorker& w : workers_)
      TRY(checkCall(::mkdir(w.directory.c_str(), 0700), "make", w.directory));
    TRY(writeLarge());
    TRY(readLarge());
    TRY(randomTests());
    TRY(smallFileTests());
    uint64_t mebibytes = 0, files = 0;
    for (const BenchWorker& w : workers_) {
      mebibytes += w.mebibytes;
      files += w.files;
    }
    report_.finish(mebibytes * kMiB, files, notes());
    return {};
  }

  // A trash (cairn-trash(7)) would keep the contents of a file that is only removed.
  void emptyLargeFiles() {
    for (BenchWorker& w : workers_) {
      w.large.reset();
      (void)!::truncate(w.largePath().c_str(), 0);
    }
  }

 private:
  // Each worker makes `count` steps, or as many as begin within `limit`, but at least one. The time
  // of `last` counts for the rate, but not for the latencies.
  struct Test {
    std::function<uint64_t(BenchWorker&)> count;
    Duration limit;
    std::function<Result<void>(BenchWorker&, uint64_t)> step;
    std::function<Result<void>(BenchWorker&)> last = {};
  };

  Result<void> work(BenchWorker& w, const Test& test, TimePoint start, Latencies& latencies) {
    const uint64_t count = test.count(w);
    // Threads hand in their latencies in batches, so that they seldom wait for each other.
    std::vector<Duration> batch;
    auto handIn = [&] {
      const std::lock_guard lock(mutex_);
      for (Duration latency : batch) latencies.record(latency);
      batch.clear();
    };
    TimePoint now = std::chrono::steady_clock::now();
    for (uint64_t i = 0; i < count && (i == 0 || now - start < test.limit); ++i) {
      if (stopSignalled() || failed_) return {};
      TRY(test.step(w, i));
      const TimePoint before = std::exchange(now, std::chrono::steady_clock::now());
      batch.push_back(now - before);
      if (batch.size() == 1024) handIn();
    }
    handIn();
    return test.last ? test.last(w) : Result<void>();
  }

  Result<void> measure(BenchResult result, const Test& test) {
    Result<void> outcome;
    auto keepFirst = [&](Result<void> one) {
      if (!one && !failed_.exchange(true)) outcome = std::move(one);
    };
    const TimePoint start = std::chrono::steady_clock::now();
    std::vector<std::jthread> threads;
    try {
      for (BenchWorker& w : workers_)
        threads.emplace_back([&] { keepFirst(work(w, test, start, result.latencies)); });
    } catch (const std::system_error&) {
      keepFirst(fail(Errc::kBusy, "cannot start another thread; give fewer --threads"));
    }
    threads.clear();
    result.elapsed = std::chrono::steady_clock::now() - start;
    TRY(outcome);
    if (stopSignalled()) return fail(Errc::kInterrupted, "the tests were interrupted");
    report_.add(result);
    return {};
  }

  [[nodiscard]] uint64_t shareOf(const BenchWorker& w, uint64_t all) const {
    return all / o_.threads + (w.number < all % o_.threads ? 1 : 0);
  }

  Result<void> openLarge(int flags) {
    for (BenchWorker& w : workers_) TRY(w.openLarge(flags));
    return {};
  }

  Result<void> writeLarge() {
    TRY(openLarge(O_WRONLY | O_CREAT | O_EXCL));
    return measure({"large_write", "large write + fsync", kMiB},
                   {.count = [this](BenchWorker& w) { return shareOf(w, amounts_.mebibytes); },
                    .limit = o_.sizeBytes == 0 ? kDefaultTestTime : kUnlimited,
                    .step =
                        [](BenchWorker& w, uint64_t i) {
                          w.mebibytes = i + 1;
                          return w.large->write(i * kMiB, kMiB);
                        },
                    .last = [](BenchWorker& w) { return w.large->sync(); }});
  }

  // A Cairn mount caches only data that it has read. So its caches hold nothing of a new file.
  Result<void> readLarge() {
    TRY(openLarge(O_RDONLY));
    for (BenchWorker& w : workers_) evicted_ &= w.large->evict(w.mebibytes * kMiB);
    return measure({"large_read", "large read", kMiB, evicted_},
                   {.count = [](BenchWorker& w) { return w.mebibytes; },
                    .limit = o_.sizeBytes == 0 ? kDefaultTestTime : kUnlimited,
                    .step = [](BenchWorker& w,
                               uint64_t i) { return w.large->readAndVerify(i * kMiB, kMiB); }});
  }

  [[nodiscard]] int smallReadFlags() const { return O_RDONLY | (direct_ ? O_DIRECT : 0); }

  // O_DIRECT bypasses the kernel's cache, and both caches of a Cairn mount.
  Result<void> randomTests() {
    const Duration limit = o_.randomTime.value_or(kDefaultRandomTime);
    auto endless = [](BenchWorker&) { return UINT64_MAX; };
    direct_ = openLarge(O_RDONLY | O_DIRECT).has_value();
    if (!direct_) TRY(openLarge(O_RDONLY));
    TRY(measure({"random_read", "4 KiB random read", kBlockSize, evicted_ && direct_},
                {endless, limit, [](BenchWorker& w, uint64_t) {
                   return w.large->readAndVerify(w.randomBlock(), kBlockSize);
                 }}));
    // The kernel writes a cached folio as a whole, and reads have left large ones.
    for (BenchWorker& w : workers_) w.large->evict(w.mebibytes * kMiB);
    TRY(openLarge(O_WRONLY));
    TRY(measure({"random_write", "4 KiB random write + sync", kBlockSize},
                {endless, limit, [](BenchWorker& w, uint64_t) -> Result<void> {
                   TRY(w.large->write(w.randomBlock(), kBlockSize));
                   return w.large->syncData();
                 }}));
    for (BenchWorker& w : workers_) w.large.reset();
    return {};
  }

  static Result<void> createSmall(BenchWorker& w, uint64_t i) {
    auto file = BenchFile::open(w.smallPath(i), O_WRONLY | O_CREAT | O_EXCL, i + 1, w.data);
    TRY(file);
    w.files = i + 1;
    TRY((*file)->write(0, kBlockSize));
    return (*file)->sync();
  }

  static Result<void> statSmall(BenchWorker& w, uint64_t i) {
    const std::string path = w.smallPath(i);
    struct stat st{};
    TRY(checkCall(::stat(path.c_str(), &st), "stat", path));
    if (st.st_size == kBlockSize) return {};
    return fail(Errc::kCorrupt, quotedName(path) + " has " + std::to_string(st.st_size) +
                                    " bytes instead of 4096; check the filesystem");
  }

  Result<void> smallFileTests() {
    auto made = [](BenchWorker& w) { return w.files; };
    TRY(measure({"small_create", "small files: create + fsync", kBlockSize},
                {[this](BenchWorker& w) { return shareOf(w, amounts_.files); },
                 o_.files == 0 ? kDefaultTestTime : kUnlimited, createSmall}));
    TRY(measure({"small_stat", "small files: stat", 0, false}, {made, kUnlimited, statSmall}));
    TRY(measure({"small_read", "small files: read", kBlockSize, evicted_ && direct_},
                {made, kUnlimited, [this](BenchWorker& w, uint64_t i) -> Result<void> {
                   auto file = BenchFile::open(w.smallPath(i), smallReadFlags(), i + 1, w.data);
                   TRY(file);
                   return (*file)->readAndVerify(0, kBlockSize);
                 }}));
    return measure({"small_remove", "small files: remove"},
                   {made, kUnlimited, [](BenchWorker& w, uint64_t i) {
                      const std::string path = w.smallPath(i);
                      return checkCall(::unlink(path.c_str()), "remove", path);
                    }});
  }

  [[nodiscard]] std::vector<std::string> notes() const {
    std::vector<std::string> out;
    if (!evicted_)
      out.emplace_back("The data could not be removed from the kernel's cache, or not verifiably.");
    else if (o_.onCairn)
      out.emplace_back("Cold data came from the OSDs, not from a cache of the kernel or mount.");
    else
      out.emplace_back("Cold data was not in the kernel's page cache; other caches may hold it.");
    if (!direct_) out.emplace_back("The filesystem has no O_DIRECT, so small reads use the cache.");
    out.emplace_back("The names and attributes of the new files may still be cached.");
    return out;
  }

  const BenchOptions& o_;
  const BenchAmounts amounts_;
  BenchReport report_;
  std::deque<BenchWorker> workers_;
  bool evicted_ = true, direct_ = false;
  std::atomic<bool> failed_ = false;  // stops the other threads
  std::mutex mutex_;                  // protects the latencies of the running test
};

}  // namespace

Result<void> runBench(const BenchOptions& options) {
  const auto amounts = amountsThatFit(options);
  TRY(amounts);
  catchStopSignals();
  // These signals would end the process before it has removed its files.
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);
  std::string top = options.directory + "/cairn-bench.XXXXXX";
  TRY(checkCall(::mkdtemp(top.data()) == nullptr ? -1 : 0, "make a directory in",
                options.directory));
  Bench bench(options, *amounts, top);
  const Result<void> outcome = bench.run();
  bench.emptyLargeFiles();
  std::error_code error;
  std::filesystem::remove_all(top, error);
  if (!error) return outcome;
  return fail(Errc::kIo, (outcome ? "" : outcome.error().message + "; ") + "cannot remove " +
                             quotedName(top) + ": " + error.message() + "; remove it yourself");
}

}  // namespace cairn::tools::speed

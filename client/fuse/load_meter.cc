#include "client/fuse/load_meter.h"

#include <linux/fuse.h>
#include <sys/stat.h>

#include <bit>
#include <unordered_map>
#include <utility>
#include <vector>

#include "client/fuse/jobs.h"
#include "client/fuse/processes.h"
#include "common/load/table.h"

namespace cairn::client {
namespace {

constexpr size_t kMostRemembered = 8192;
constexpr Duration kDescriptionLasts = 1s, kDescriptionOverdue = 10s;
// Describing a thread blocks the reactor. Each kind of description stops when the count of all
// kinds in the current second reaches its limit.
constexpr size_t kRefreshLimit = 100, kExecCheckLimit = 1000, kNewOrOverdueLimit = 2000;
constexpr Duration kCountsWithoutMds = 30s;

// A map that forgets the keys that were not used recently.
template <class Value>
class RecentMap {
 public:
  // A missing key gets a default value. The reference is valid until the next call.
  Value& operator[](uint64_t key) {
    if (auto found = new_.find(key); found != new_.end()) return found->second;
    auto kept = old_.extract(key);
    if (new_.size() == kMostRemembered) old_ = std::exchange(new_, {});
    return kept ? new_.insert(std::move(kept)).position->second : new_[key];
  }

 private:
  std::unordered_map<uint64_t, Value> new_, old_;
};

LoadCounts loadOf(const TraceRecord& r, Duration latency) {
  LoadCounts counts{.requests = 1};
  // The wait for a file lock depends on its holder, not on the filesystem.
  if (r.opcode != FUSE_SETLKW) counts.latencyNs = static_cast<double>(latency / 1ns);
  const double bytes = r.doneBytes == TraceRecord::kNone ? 0 : static_cast<double>(r.doneBytes);
  if (r.opcode == FUSE_READ)
    counts.readBytes = bytes;
  else if (r.opcode == FUSE_WRITE)
    counts.writtenBytes = bytes;
  else if (r.opcode == FUSE_COPY_FILE_RANGE)
    counts.readBytes = counts.writtenBytes = bytes;
  else if (r.opcode != FUSE_FSYNC && r.opcode != FUSE_FALLOCATE && r.opcode != FUSE_LSEEK)
    counts.metadata = 1;
  return counts;
}

}  // namespace

// A thread of an application. The default value is an unknown caller.
struct LoadMeter::Thread {
  uint32_t id = 0;
  LoadKey process, job;
  std::optional<TimePoint> describedAt;
  uint64_t requests = 0;
  bool awaitsJob = false;
  LoadCounts withoutJob;  // not yet in the table of jobs
};

struct LoadMeter::Watch {
  LoadTable& table(schema::LoadBy by) { return tables[std::to_underlying(by)]; }
  void countJob(Thread& thread) {
    if (thread.withoutJob.requests != 0)
      table(schema::LoadBy::JOB).add(thread.job, std::exchange(thread.withoutJob, {}));
  }
  // Either `ino` or `dir` may be 0. If the directory of a file is not known here, the file takes
  // its place, and the MDS looks the directory up.
  void countInode(uint64_t ino, uint64_t dir, const LoadCounts& counts) {
    if (dir == 0) dir = directories[ino];
    table(schema::LoadBy::FILE).add({.id = ino != 0 ? ino : dir}, counts);
    table(schema::LoadBy::DIR).add({.id = dir != 0 ? dir : ino}, counts);
  }
  bool mayDescribe(TimePoint now, size_t limit) {
    if (now - secondBegan >= 1s) {
      secondBegan = now;
      descriptions = 0;
    }
    if (descriptions >= limit) return false;
    ++descriptions;
    return true;
  }
  // A rename names no inode, so the file is found by its name.
  uint64_t& fileAt(uint64_t dir, std::string_view name) {
    return files[std::hash<std::string_view>()(name) ^ dir];
  }
  // `file` is 0 if the name leads to a directory, or to an unknown inode.
  void noteName(uint64_t dir, std::string_view name, uint64_t file) {
    fileAt(dir, name) = file;
    if (file != 0) directories[file] = dir;
  }

  TimePoint since{};  // the start of `tables`
  LoadTables tables;
  std::unordered_map<uint64_t, std::pair<TracedRequest, std::shared_ptr<Thread>>> unanswered;
  Processes processes;
  TimePoint secondBegan{};
  size_t descriptions = 0;  // since `secondBegan`
  RecentMap<std::shared_ptr<Thread>> threads;
  RecentMap<std::shared_ptr<Thread>> handleUsers;  // the last user of each open file or directory
  RecentMap<uint64_t> directories;                 // by file
  RecentMap<uint64_t> files;                       // see fileAt()
  std::vector<std::shared_ptr<Thread>> awaitingJob;
  const std::shared_ptr<Thread> unknown = std::make_shared<Thread>();
};

LoadMeter::LoadMeter(Reactor& reactor, InodeOfNode inodeOf, std::function<void(Task<void>)> start)
    : reactor_(reactor), inodeOf_(std::move(inodeOf)), start_(std::move(start)) {}

LoadMeter::~LoadMeter() = default;

void LoadMeter::want(bool wanted) {
  if (!wanted) return watch_.reset();
  if (watch_) return;
  watch_ = std::make_unique<Watch>();
  watch_->since = reactor_.now();
}

void LoadMeter::report(schema::Activity::Builder out) {
  if (!watch_) return;
  for (const auto& thread : watch_->awaitingJob) watch_->countJob(*thread);
  auto report = out.initLoad().initAs<schema::LoadReport>();
  const TimePoint now = reactor_.now();
  report.setPeriodMs(static_cast<uint32_t>((now - std::exchange(watch_->since, now)) / 1ms));
  auto tables = report.initTables(static_cast<uint32_t>(watch_->tables.size()));
  for (uint32_t i = 0; LoadTable & table : watch_->tables) {
    table.trim(LoadTable::kReportedRows);
    table.write(tables[i++]);
    table = {};
  }
}

std::shared_ptr<LoadMeter::Thread> LoadMeter::threadOf(uint32_t id) {
  auto& thread = watch_->threads[id];
  if (!thread) thread = std::make_shared<Thread>(id);
  const TimePoint now = reactor_.now();
  const Duration age = thread->describedAt ? now - *thread->describedAt : Duration::max();
  const bool stale = age > kDescriptionLasts;
  size_t limit = stale ? kRefreshLimit : 0;
  // A new process often calls execve(2) soon, so look again at its 2nd, 4th, 8th, ... request.
  if (std::has_single_bit(++thread->requests) && thread->process.id == id) limit = kExecCheckLimit;
  if (age > kDescriptionOverdue) limit = kNewOrOverdueLimit;
  if (!watch_->mayDescribe(now, limit)) return thread;
  if (Caller c = watch_->processes.describe({.pid = id}, /*waits=*/false); !c.process.empty())
    thread->process = {c.pid, c.uid, std::move(c.process)};
  if (!stale) return thread;
  thread->describedAt = now;
  if (thread->awaitsJob || watch_->awaitingJob.size() == kMostRemembered) return thread;
  thread->awaitsJob = true;
  watch_->awaitingJob.push_back(thread);
  startFindingJobs();
  return thread;
}

void LoadMeter::suspend(bool on) {
  suspended_ = on;
  startFindingJobs();
}

void LoadMeter::startFindingJobs() {
  if (watch_ && !suspended_ && !std::exchange(findingJobs_, true)) start_(findJobs());
}

// Takes at most one pool thread, and no request waits for it; see jobOfThread().
Task<void> LoadMeter::findJobs() {
  while (watch_ && !suspended_ && !watch_->awaitingJob.empty()) {
    const auto threads = watch_->awaitingJob;
    std::vector<std::string> jobs;
    co_await offloaded(reactor_, [&] {
      for (const auto& thread : threads) jobs.push_back(jobOfThread(thread->id));
    });
    if (!watch_) break;
    for (size_t i = 0; i < threads.size(); ++i) {
      if (!jobs[i].empty()) threads[i]->job.name = jobs[i].substr(0, LoadKey::kLongestName);
      threads[i]->awaitsJob = false;
      watch_->countJob(*threads[i]);
    }
    std::erase_if(watch_->awaitingJob, [](const auto& thread) { return !thread->awaitsJob; });
  }
  findingJobs_ = false;
}

void LoadMeter::begin(std::span<const uint8_t> request, bool longSetxattr) {
  const TimePoint now = reactor_.now();
  if (now - watch_->since > kCountsWithoutMds) return want(false);
  auto traced = TracedRequest::of(request, longSetxattr, inodeOf_);
  if (!traced) return;
  traced->arrival = now;
  TraceRecord& r = traced->record;
  // The kernel sends these requests on its own, so their ids need not be those of the file's user.
  std::shared_ptr<Thread> thread;
  if (traced->writesBack || r.opcode == FUSE_RELEASE || r.opcode == FUSE_RELEASEDIR) {
    thread = watch_->handleUsers[traced->handle];
    r.uid = Caller::kUnknown;
  } else if (r.thread != 0) {
    thread = threadOf(r.thread);
  }
  const uint64_t unique = traced->unique;
  if (!thread) thread = watch_->unknown;
  watch_->unanswered[unique] = {std::move(*traced), std::move(thread)};
}

void LoadMeter::end(uint64_t unique, std::span<const iovec> reply) {
  auto found = watch_->unanswered.extract(unique);
  if (!found) return;
  auto& [traced, thread] = found.mapped();
  const TraceRecord& r = traced.record;
  traced.takeReply(reply, inodeOf_, [&](uint64_t ino, uint32_t mode, std::string_view name) {
    watch_->noteName(r.ino, name, S_ISDIR(mode) ? 0 : ino);
  });
  if (traced.mode != 0) watch_->noteName(r.dir, traced.name, S_ISDIR(traced.mode) ? 0 : r.ino);
  if ((r.opcode == FUSE_RENAME || r.opcode == FUSE_RENAME2) && r.error == 0)
    watch_->noteName(r.other, traced.otherName,
                     std::exchange(watch_->fileAt(r.dir, traced.name), 0));
  if (traced.handle != 0) watch_->handleUsers[traced.handle] = thread;

  LoadCounts counts = loadOf(r, reactor_.now() - traced.arrival);
  const uint32_t uid = r.uid != Caller::kUnknown ? r.uid : thread->process.uid;
  watch_->table(schema::LoadBy::USER).add({.uid = uid}, counts);
  watch_->table(schema::LoadBy::PROCESS).add(thread->process, counts);
  thread->withoutJob.add(counts);
  if (!thread->awaitsJob) watch_->countJob(*thread);
  if (r.opcode == FUSE_COPY_FILE_RANGE)
    watch_->countInode(r.other, 0, {.writtenBytes = std::exchange(counts.writtenBytes, 0)});
  watch_->countInode(r.ino, r.dir, counts);
}

}  // namespace cairn::client

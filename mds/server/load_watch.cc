#include "mds/server/load_watch.h"

#include <algorithm>
#include <deque>
#include <unordered_set>
#include <utility>

#include "common/load/table.h"
#include "mds/server/load_paths.h"

namespace cairn::mds {
namespace {

constexpr Duration kLoadWatchLasts = 10s, kLoadReportLasts = 5s;
// The queue takes at most about 64 MiB, and a page 600 KiB. The fixed part of a report counts as
// several rows.
constexpr size_t kQueuedLoadRows = 200'000, kLoadPageRows = 2500, kRowsPerLoadReport = 4;
constexpr size_t kMostLoadPaths = 100, kLongestLoadLabel = 255;

struct QueuedLoad {
  [[nodiscard]] size_t rows() const {
    size_t sum = kRowsPerLoadReport;
    for (const LoadTable& table : tables) sum += table.rows().size();
    return sum;
  }
  SessionId session;
  TimePoint at{};
  std::string host, mount;
  uint32_t periodMs = 0;
  bool attributed = false;
  LoadTables tables;
};

void takeLoadTables(QueuedLoad& report, schema::LoadReport::Reader in) {
  report.attributed = true;
  report.periodMs = in.getPeriodMs();
  const auto tables = in.getTables();
  for (uint32_t i = 0; i < tables.size() && i < report.tables.size(); ++i)
    report.tables[i].add(tables[i]);
}

void takeLoadTotals(QueuedLoad& report, const Activity& before, const Activity& now) {
  if (now.ops < before.ops) return;  // a reload has reset the counters
  const auto growth = [&](uint64_t Activity::* field) {
    return static_cast<double>(now.*field - std::min(now.*field, before.*field));
  };
  report.periodMs = static_cast<uint32_t>(std::min<double>(growth(&Activity::clockMs), UINT32_MAX));
  for (LoadTable& table : report.tables)
    table.others = {.requests = growth(&Activity::ops),
                    .readBytes = growth(&Activity::readBytes),
                    .writtenBytes = growth(&Activity::writtenBytes),
                    .latencyNs = growth(&Activity::opsUs) * 1000};
}

// A mount does not know the directory of a file that was opened before the watch began.
// `directories` has the inodes that need no further read. A file may move, so it is read again.
LoadTable withDirectoriesOfFiles(StateMachine& state, const std::vector<Snapshot>& snapshots,
                                 std::unordered_set<InodeId>& directories, const LoadTable& table) {
  constexpr size_t kMostDirectories = 100'000;
  if (directories.size() > kMostDirectories) directories.clear();
  const auto directoryFor = [&](InodeId ino) {
    if (directories.contains(ino)) return ino;
    const auto inode = state.inode(ino);
    if (inode && !inode->isDirectory()) return shownParent(state, snapshots, *inode);
    if (inode) directories.insert(ino);
    return ino;
  };
  LoadTable out;
  out.others = table.others;
  for (const auto& [key, counts] : table.rows())
    out.add({.id = directoryFor(InodeId{key.id}).value}, counts);
  return out;
}

void writeQueuedLoad(const QueuedLoad& report, const LoadTable& table,
                     schema::LoadPage::Report::Builder out) {
  out.setSession(report.session.value);
  out.setHost(report.host);
  out.setMount(report.mount);
  out.setPeriodMs(report.periodMs);
  out.setAttributed(report.attributed);
  table.write(out.initTable());
}

}  // namespace

struct LoadWatch::Watch {
  WallNs id = 0;
  TimePoint polledAt{};
  std::deque<QueuedLoad> queue;
  uint64_t first = 1;                     // the position of queue.front()
  size_t rows = 0;                        // in `queue`
  std::map<SessionId, TimePoint> newest;  // in `queue`
  LoadPaths paths;
  std::unordered_set<InodeId> directories;
};

LoadWatch::LoadWatch(Env& env, StateMachine& state, const Sessions& sessions, Duration clientLease)
    : env_(env),
      state_(state),
      sessions_(sessions),
      beat_(std::min<Duration>(clientLease / 4, 5s)) {}

LoadWatch::~LoadWatch() = default;

void LoadWatch::expire() {
  if (!watch_) return;
  const TimePoint now = env_.reactor.now();
  Watch& w = *watch_;
  if (now - w.polledAt > kLoadWatchLasts) return watch_.reset();
  for (; !w.queue.empty(); w.queue.pop_front(), ++w.first) {
    const QueuedLoad& oldest = w.queue.front();
    if (w.rows <= kQueuedLoadRows && now - oldest.at <= kLoadReportLasts) break;
    w.rows -= oldest.rows();
    if (w.newest.at(oldest.session) == oldest.at) w.newest.erase(oldest.session);
  }
}

bool LoadWatch::heard(SessionId session, schema::Activity::Reader activity) {
  expire();
  const Sessions::State* before = watch_ ? sessions_.find(session) : nullptr;
  const SessionInfo* client = before != nullptr ? state_.session(session) : nullptr;
  if (client == nullptr) return false;
  QueuedLoad report;
  report.at = env_.reactor.now();
  // A client that reports too often must not push the reports of the others out.
  const auto newest = watch_->newest.find(session);
  if (newest != watch_->newest.end() && report.at - newest->second <= beat_ / 2) return true;
  if (activity.hasLoad())
    takeLoadTables(report, activity.getLoad().getAs<schema::LoadReport>());
  else if (before->activity)
    takeLoadTotals(report, *before->activity, Activity::read(activity));
  if (report.periodMs == 0) return true;
  report.session = session;
  report.host = client->host.substr(0, kLongestLoadLabel);
  report.mount = client->mount.substr(0, kLongestLoadLabel);
  watch_->newest[session] = report.at;
  watch_->rows += report.rows();
  watch_->queue.push_back(std::move(report));
  return true;
}

Result<OutMessage> LoadWatch::answer(capnp::AnyPointer::Reader body) {
  const auto request = body.getAs<schema::LoadRequest>();
  const schema::LoadBy by = request.getBy();
  if (by > schema::LoadBy::DIR)
    return fail(Errc::kNotSupported, "this metadata server cannot group the load in that way");
  if (request.getPathsOf().size() > kMostLoadPaths)
    return fail(Errc::kInvalid, "a request for the load may name at most 100 inodes");
  expire();
  if (!watch_) {
    watch_ = std::make_unique<Watch>();
    watch_->id = env_.reactor.wallNow();
  }
  Watch& w = *watch_;
  w.polledAt = env_.reactor.now();

  const uint64_t end = w.first + w.queue.size();
  const uint64_t from = request.getFrom() == 0 ? end : std::clamp(request.getFrom(), w.first, end);
  uint64_t next = from;
  for (size_t rows = 0; next < end && rows < kLoadPageRows; ++next)
    rows +=
        kRowsPerLoadReport + w.queue[next - w.first].tables[std::to_underlying(by)].rows().size();
  OutMessage out;
  auto page = out.body<schema::MdsReply>().initLoad().initAs<schema::LoadPage>();
  page.setWatch(w.id);
  page.setNext(next);
  page.setMore(next < end);
  page.setBeatMs(static_cast<uint32_t>(beat_ / 1ms));
  if (request.getFrom() == 0) page.setClients(static_cast<uint32_t>(state_.sessions().size()));
  auto reports = page.initReports(static_cast<uint32_t>(next - from));
  const auto snapshots = by == schema::LoadBy::DIR ? state_.snapshots() : std::vector<Snapshot>();
  for (uint32_t i = 0; i < reports.size(); ++i) {
    const QueuedLoad& report = w.queue[from - w.first + i];
    const LoadTable& table = report.tables[std::to_underlying(by)];
    if (by == schema::LoadBy::DIR)
      writeQueuedLoad(report, withDirectoriesOfFiles(state_, snapshots, w.directories, table),
                      reports[i]);
    else
      writeQueuedLoad(report, table, reports[i]);
  }

  std::vector<InodeId> inodes;
  for (uint64_t ino : request.getPathsOf()) inodes.emplace_back(ino);
  auto paths = page.initPaths(static_cast<uint32_t>(inodes.size()));
  for (uint32_t i = 0; const std::string& path : w.paths.of(state_, inodes))
    paths.set(i++, kj::arrayPtr(path.data(), path.size()).asBytes());
  return out;
}

}  // namespace cairn::mds

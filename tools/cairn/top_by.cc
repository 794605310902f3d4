#include "tools/cairn/top_by.h"

#include <algorithm>
#include <iostream>
#include <thread>

#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/output.h"
#include "tools/cairn/quota_owners.h"
#include "tools/cairn/top_rows.h"

namespace cairn::tools {
namespace {

using schema::LoadBy;

std::string topUser(uint32_t uid) {
  if (uid == UINT32_MAX) return "-";
  return quota::ownerName(QuotaOwner::user(uid)).value_or(std::to_string(uid));
}

std::string topLabel(const TopRow& row, LoadBy by) {
  const LoadKey& key = row.key;
  if (row.kind == TopRow::Kind::kOthers) return "(others)";
  if (row.kind == TopRow::Kind::kUnknown) return "(unknown)";
  if (row.kind == TopRow::Kind::kUnattributed) return "(not attributed) " + key.name;
  if (by == LoadBy::USER) return topUser(key.uid);
  if (by != LoadBy::PROCESS) return key.name;
  return std::to_string(key.id) + " " + key.name + " (" + topUser(key.uid) + ")";
}

// printTable() escapes control characters.
void printTopRows(const std::vector<TopRow>& rows, LoadBy by, size_t silent) {
  constexpr const char* kTitles[] = {"USER", "PROCESS", "JOB", "FILE", "DIRECTORY"};
  const auto number = [](const char* format, double value) {
    char out[48];
    std::snprintf(out, sizeof out, format, value);
    return std::string(out);
  };
  const auto bytes = [](double n) { return formatBytes(static_cast<uint64_t>(std::min(n, 1e19))); };
  std::vector<std::vector<std::string>> table = {{"REQUESTS/S", "METADATA/S", "READ/S", "WRITTEN/S",
                                                  "LATENCY", "HOST",
                                                  kTitles[std::to_underlying(by)]}};
  for (const TopRow& row : rows)
    table.push_back(
        {number("%.0f", row.rates.requests),
         row.kind == TopRow::Kind::kUnattributed ? "-" : number("%.0f", row.rates.metadata),
         bytes(row.rates.readBytes), bytes(row.rates.writtenBytes),
         number("%.2f ms", row.meanLatencyMs()),
         row.hosts.size() == 1 ? *row.hosts.begin() : std::to_string(row.hosts.size()) + " hosts",
         topLabel(row, by)});
  printTable(table);
  if (rows.empty()) std::cout << "no requests\n";
  if (silent != 0)
    std::cout << "no report from " << silent << (silent == 1 ? " client" : " clients")
              << "; see: cairn client ls\n";
}

nlohmann::json topRowJson(const TopRow& row, LoadBy by) {
  constexpr const char* kKinds[] = {"named", "unknown", "unattributed", "others"};
  nlohmann::json j = {{"kind", kKinds[std::to_underlying(row.kind)]},
                      {"hosts", row.hosts},
                      {"ops_per_sec", row.rates.requests},
                      {"metadata_ops_per_sec", row.rates.metadata},
                      {"read_bytes_per_sec", row.rates.readBytes},
                      {"written_bytes_per_sec", row.rates.writtenBytes},
                      {"latency_ms", row.meanLatencyMs()}};
  if (row.kind == TopRow::Kind::kUnattributed) {
    j["metadata_ops_per_sec"] = nullptr;
    setName(j, "name", row.key.name);
  }
  if (row.kind != TopRow::Kind::kNamed) return j;
  setName(j, "name", by == LoadBy::USER ? topUser(row.key.uid) : row.key.name);
  if (row.key.uid != UINT32_MAX) j["uid"] = row.key.uid;
  if (row.key.id != 0) j[by == LoadBy::PROCESS ? "pid" : "ino"] = row.key.id;
  return j;
}

class LoadWatcher {
 public:
  LoadWatcher(const TopOptions& options, bool terminal)
      : options_(options),
        terminal_(terminal),
        by_(static_cast<LoadBy>(std::ranges::find(kTopGroupings, options.by) -
                                kTopGroupings.begin())) {}

  // Collects the reports of one interval, and prints them.
  Task<Result<void>> update(Env& env) {
    const auto servers = options_.target.endpoints();
    CO_TRY(servers);
    MdsConnection mds(env, *servers);
    Result<void> shown = fail(unreadableAnswer());
    try {
      shown = co_await show(env.reactor, mds);
    } catch (const kj::Exception&) {  // `shown` already holds the error
    }
    co_await mds.close();
    co_return shown;
  }

 private:
  static constexpr Duration kPollEvery = 500ms, kLateness = 250ms, kSearchPause = 50ms;
  static constexpr int kFirstSearches = 16;

  Task<Result<void>> show(Reactor& reactor, MdsConnection& mds) {
    constexpr size_t kRowsOnTerminal = 20, kRowsElsewhere = 100;
    const bool first = next_ == 0;
    if (first) CO_TRY(co_await poll(mds));
    Duration interval{};
    do {
      // The mounts learn of a new watch from the reply to their next keepalive.
      if (std::exchange(newWatch_, false))
        CO_TRY(co_await pollFor(reactor, mds, beat_ + kLateness));
      reports_ = {};
      interval = std::max<Duration>(std::chrono::seconds(options_.interval), beat_ + kLateness);
      CO_TRY(co_await pollFor(reactor, mds, interval));
    } while (newWatch_);
    auto rows = reports_.ranked(by_, options_.sort, terminal_ ? kRowsOnTerminal : kRowsElsewhere,
                                interval, beat_);
    std::vector<LoadKey*> inodes;
    for (TopRow& row : rows)
      if (row.kind == TopRow::Kind::kNamed && (by_ == LoadBy::FILE || by_ == LoadBy::DIR))
        inodes.push_back(&row.key);
    // The MDS limits its search for names in each request. The first update may be the only one.
    for (int i = 1; first && !inodes.empty() && i < kFirstSearches; ++i) {
      const auto found = co_await ask(mds, 0, inodes);
      CO_TRY(found);
      if (!lacksNames(pageOf(*found))) break;
      co_await sleepFor(reactor, kSearchPause);
    }
    const auto reply = co_await ask(mds, 0, inodes);
    CO_TRY(reply);
    const auto page = pageOf(*reply);
    const auto paths = page.getPaths();  // once: each call counts against the reader's limit
    if (paths.size() != inodes.size()) co_return fail(unreadableAnswer());
    for (uint32_t i = 0; i < inodes.size(); ++i) inodes[i]->name = nameText(paths[i]);
    print(rows, page.getClients() - std::min<size_t>(page.getClients(), reports_.clients()));
    co_return Result<void>{};
  }

  // A real name that begins with '#' only causes needless requests.
  static bool lacksNames(schema::LoadPage::Reader page) {
    for (auto path : page.getPaths())
      if (nameText(path).contains("/#")) return true;
    return false;
  }

  static schema::LoadPage::Reader pageOf(const InMessage& reply) {
    return reply.body<schema::MdsReply>().getLoad().getAs<schema::LoadPage>();
  }

  Task<Result<InMessage>> ask(MdsConnection& mds, uint64_t from, std::vector<LoadKey*> inodes) {
    auto reply = co_await mds.ask([&](schema::MdsRequest::Builder b) {
      auto request = b.initLoad().initAs<schema::LoadRequest>();
      request.setBy(by_);
      request.setFrom(from);
      auto list = request.initPathsOf(static_cast<uint32_t>(inodes.size()));
      for (uint32_t i = 0; i < list.size(); ++i) list.set(i, inodes[i]->id);
    });
    if (!reply && reply.error().code == Errc::kNotSupported)
      co_return fail(
          Errc::kNotSupported,
          "the metadata server is too old for --by; upgrade it, or leave the option out");
    if (reply && !reply->body<schema::MdsReply>().isLoad()) co_return fail(unreadableAnswer());
    co_return reply;
  }

  Task<Result<void>> poll(MdsConnection& mds) {
    for (bool more = true; more;) {
      const auto reply = co_await ask(mds, next_, {});
      CO_TRY(reply);
      const auto page = pageOf(*reply);
      if (std::exchange(watch_, page.getWatch()) != page.getWatch()) newWatch_ = true;
      for (auto report : page.getReports()) reports_.add(report);
      beat_ = std::chrono::milliseconds(page.getBeatMs());
      next_ = page.getNext();
      more = page.getMore();
    }
    co_return Result<void>{};
  }

  // Ends early if the MDS has begun a new watch, as after its restart.
  Task<Result<void>> pollFor(Reactor& reactor, MdsConnection& mds, Duration length) {
    for (const auto end = reactor.now() + length; !newWatch_ && reactor.now() < end;) {
      co_await sleepFor(reactor, std::min<Duration>(kPollEvery, end - reactor.now()));
      CO_TRY(co_await poll(mds));
    }
    co_return Result<void>{};
  }

  void print(const std::vector<TopRow>& rows, size_t silent) const {
    if (terminal_) std::cout << "\033[H\033[2J";
    if (options_.json) {
      auto list = nlohmann::json::array();
      for (const TopRow& row : rows) list.push_back(topRowJson(row, by_));
      printJson({{"by", options_.by}, {"rows", std::move(list)}, {"silent_clients", silent}});
    } else {
      printTopRows(rows, by_, silent);
    }
    std::cout << std::flush;
  }

  const TopOptions& options_;
  const bool terminal_;
  const LoadBy by_;
  int64_t watch_ = 0;
  bool newWatch_ = false;
  uint64_t next_ = 0;
  Duration beat_{};
  TopRows reports_;
};

}  // namespace

int topBy(const TopOptions& options, bool terminal, unsigned count) {
  LoadWatcher watcher(options, terminal);
  for (unsigned update = 1;; ++update) {
    const int code = runInWorld([&](Env& env, UringReactor&) { return watcher.update(env); },
                                options.target.keyFile());
    if (update == count || (code != 0 && (update == 1 || !terminal))) return code;
    if (code != 0) std::this_thread::sleep_for(std::chrono::seconds(options.interval));
  }
}

}  // namespace cairn::tools

#include "tools/cairn/find/search.h"

#include <fnmatch.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <clocale>
#include <csignal>
#include <iostream>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "tools/cairn/find/chunk_filter.h"
#include "tools/cairn/find/matches.h"

namespace cairn::tools::finder {
namespace {

constexpr size_t kStepsAtOnce = 32;
constexpr uint32_t kNamesPerRequest = 512;

Entry entryOf(std::string path, schema::Attr::Reader a) {
  return {std::move(path),     InodeId(a.getIno()),
          a.getMode(),         a.getNlink(),
          a.getUid(),          a.getGid(),
          a.getChunkCount(),   S_ISDIR(a.getMode()) ? 0 : a.getSize(),
          a.getMtimeNs(),      a.getWriteOnce(),
          a.getSealedUntilNs()};
}

bool hasName(std::string path, const std::vector<std::string>& patterns) {
  path.erase(path.find_last_not_of('/') + 1);
  path.erase(0, path.rfind('/') + 1);
  return std::ranges::any_of(
      patterns, [&](const std::string& p) { return ::fnmatch(p.c_str(), path.c_str(), 0) == 0; });
}

bool hasAttributes(const Entry& e, const FindOptions& o, WallNs now) {
  const auto isOlder = [&](uint32_t sec) { return e.mtimeNs <= now - Duration(sec * 1s).count(); };
  if (!o.type.empty() && o.type[0] != e.type()) return false;
  if ((o.minBytes || o.maxBytes || !o.chunks.empty()) && e.type() != 'f') return false;
  if (e.sizeBytes < o.minBytes.value_or(0) || e.sizeBytes > o.maxBytes.value_or(UINT64_MAX))
    return false;
  if (o.minAgeSec && !isOlder(*o.minAgeSec)) return false;
  if (o.maxAgeSec && isOlder(*o.maxAgeSec)) return false;
  if ((o.uid && e.uid != *o.uid) || (o.gid && e.gid != *o.gid)) return false;
  return o.names.empty() || hasName(e.path, o.names);
}

using Tops = std::map<std::string, InodeId>;  // by path

class Search {
 public:
  Search(tiering::Link& link, const FindOptions& options, MatchHandler* handler)
      : link_(link),
        options_(options),
        handler_(handler),
        startNs_(link.now()),
        filter_(link, options.chunks),
        matches_(options) {}

  Task<Result<void>> run(Tops tops) {
    for (const auto& [path, ino] : tops) CO_TRY(co_await addTop(path, ino));
    if (!options_.chunks.empty()) {
      CO_TRY(co_await filter_.judgeGroups());
      if (filter_.matchesNothing()) steps_.clear();
    }
    Result<void> done;
    while (done && !steps_.empty() && std::cout.flush()) {
      showProgress();
      done = co_await runRound();
    }
    hideProgress();
    if (done && options_.summary) matches_.printSummary();
    co_return done;
  }

 private:
  struct Step {
    Entry entry;
    std::optional<uint64_t> cookie =
        {};  // set: list a page of the directory; unset: test the entry
  };

  Task<Result<void>> addTop(std::string path, InodeId ino) {
    auto reply = co_await link_.askMds([&](auto request) { request.setGetattr(ino.value); });
    if (!reply) co_return fail(reply.error().code, quotedName(path) + ": " + reply.error().text());
    add(entryOf(std::move(path), reply->body<schema::MdsReply>().getAttr()));
    tops_.insert(ino);
    co_return Result<void>{};
  }

  void add(Entry entry) {
    if (tops_.contains(entry.ino) && !entry.hasOtherNames()) return;  // the trees overlap
    ++seen_;
    if (entry.type() == 'd') steps_.push_back({entry, 0});
    if (hasAttributes(entry, options_, startNs_)) steps_.push_back({std::move(entry)});
  }

  // Prints only after all replies have arrived, so that a slow reader makes no request time out.
  Task<Result<void>> runRound() {
    std::vector<Step> round;
    for (; !steps_.empty() && round.size() < kStepsAtOnce; steps_.pop_back())
      round.push_back(std::move(steps_.back()));
    std::vector<Task<Result<bool>>> tasks;
    for (const Step& step : round) tasks.push_back(perform(step));
    const auto results = co_await whenAll(link_.env().reactor, std::move(tasks));
    for (size_t i = 0; i < round.size(); ++i) {
      if (results[i].value_or(false)) {
        if (!options_.summary) hideProgress();
        if (handler_ != nullptr)
          handler_->report(round[i].entry);
        else
          matches_.add(round[i].entry);
      }
      if (results[i]) continue;
      const Error& error = results[i].error();
      if (error.code == Errc::kStale || error.code == Errc::kNotFound) continue;  // just removed
      co_return fail(error.code, "the search stopped at " + quotedName(round[i].entry.path) + ": " +
                                     error.text());
    }
    co_return Result<void>{};
  }

  // True if the step has found a match. `step` must outlive the task, as must `directory` below.
  Task<Result<bool>> perform(const Step& step) {
    const Entry& e = step.entry;
    if (step.cookie) {
      CO_TRY(co_await listPage(e, *step.cookie));
      co_return false;
    }
    if (!options_.chunks.empty()) {
      const auto matches = co_await filter_.matches(e.ino, e.sizeBytes, e.chunkCount);
      if (!matches.value_or(false)) co_return matches;
    }
    if (handler_ == nullptr) co_return true;
    co_return co_await handler_->act(link_, e);
  }

  Task<Result<void>> listPage(const Entry& directory, uint64_t cookie) {
    auto reply = co_await link_.askMds([&](schema::MdsRequest::Builder request) {
      auto args = request.initReaddir();
      args.setIno(directory.ino.value);
      args.setCookie(cookie);
      args.setLimit(kNamesPerRequest);
      args.setPlus(true);
    });
    CO_TRY(reply);
    const auto page = reply->body<schema::MdsReply>().getReaddir();
    const auto entries = page.getEntries();
    if (!page.getEnd() && entries.size() != 0)
      steps_.push_back({directory, entries[entries.size() - 1].getCookie()});
    const std::string prefix = directory.path + (directory.path.ends_with('/') ? "" : "/");
    for (auto listed : entries) {
      const std::string name = nameText(listed.getName());
      if (name != "." && name != "..") add(entryOf(prefix + name, listed.getAttr()));
    }
    co_return Result<void>{};
  }

  void showProgress() {
    if (!showsProgress_ || link_.now() - shownNs_ < Duration(250ms).count()) return;
    std::cerr << "\rlisted " << seen_ << " names";
    shownNs_ = link_.now();
    shown_ = true;
  }

  void hideProgress() {
    if (std::exchange(shown_, false)) std::cerr << "\r\x1b[K";
  }

  tiering::Link& link_;
  const FindOptions& options_;
  MatchHandler* const handler_;
  const WallNs startNs_;
  ChunkFilter filter_;
  Matches matches_;
  std::unordered_set<InodeId> tops_;
  std::vector<Step> steps_;  // a stack, so that few pages are in memory at a time

  // The reader of a pipe may be using the terminal.
  const bool showsProgress_ = ::isatty(STDERR_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1;
  uint64_t seen_ = 0;
  WallNs shownNs_ = startNs_;
  bool shown_ = false;
};

}  // namespace

Task<Result<void>> findFiles(Env& env, const FindOptions& options, MatchHandler* handler) {
  std::signal(SIGPIPE, SIG_IGN);
  std::setlocale(LC_CTYPE, "");  // for fnmatch(3)
  std::vector<Endpoint> servers;
  Tops tops;
  for (const std::string& path : options.paths) {
    auto at = mountedPath(path);
    CO_TRY(at);
    if (viewOf(at->ino) > kListView)
      co_return fail(Errc::kInvalid,
                     quotedName(path) + ": is computed by a view; name the view's directory");
    if (tops.empty()) servers = at->servers;
    if (!std::ranges::is_permutation(servers, at->servers))
      co_return fail(Errc::kInvalid, quotedName(path) + ": is mounted from other servers than " +
                                         quotedName(options.paths.front()) +
                                         "; name paths of one mount");
    tops[path] = at->ino;
  }
  tiering::Link link(env, servers);
  link.nameCaller = nameThisProcess;
  auto done = co_await link.refresh();
  if (done) {
    Search search(link, options, handler);
    done = co_await search.run(std::move(tops));
  }
  co_await link.close();
  co_return done;
}

}  // namespace cairn::tools::finder

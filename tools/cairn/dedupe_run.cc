#include "tools/cairn/dedupe_run.h"

#include <unistd.h>

#include <algorithm>
#include <iostream>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/output.h"
#include "tools/tierd/duplicates.h"
#include "tools/tierd/mover.h"
#include "tools/tierd/walker.h"

namespace cairn::tools {
namespace {

using tiering::Walker;

std::string filesText(uint64_t n) {
  return std::to_string(n) + (n == 1 ? " file" : " files");
}

// True if the error comes from ordinary use of the files, and needs no administrator.
bool isHarmless(Errc code) {
  return code == Errc::kInterrupted || code == Errc::kLeaseLost || code == Errc::kNotFound;
}

class DedupeRun {
 public:
  DedupeRun(tiering::Link& link, const DedupeOptions& options)
      : link_(link),
        options_(options),
        stop_(link.env().reactor),
        search_(link, stop_, options.sharePercent) {}

  Task<Result<void>> run(std::vector<Walker::Root> roots) {
    TaskScope scope(link_.env().reactor);
    if (onTerminal_) scope.spawn(showProgress());
    auto done = co_await search(std::move(roots));
    if (done) done = co_await replace();
    stop_.set();
    co_await scope.join();
    CO_TRY(done);
    options_.json ? printAsJson() : printTotals();
    if (failed_ == 0) co_return Result<void>{};
    co_return fail(Errc::kBusy, filesText(failed_) +
                                    " could not be deduplicated; see `cairn status`, "
                                    "and then run this again");
  }

 private:
  Task<Result<void>> search(std::vector<Walker::Root> roots) {
    CO_TRY(co_await link_.refresh());
    const WallNs newest = link_.now() - Duration(options_.minAgeSec * 1s).count();
    const auto visit = [&](const tiering::FileInfo& file) {
      if (file.size < options_.minBytes || (options_.minAgeSec != 0 && file.mtimeNs > newest)) {
        ++leftOut_;
      } else if (search_.add(file)) {
        ++examined_;
        examinedBytes_ += roundUp(file.bytes(), kBlockSize);
      }
    };
    Walker walker(link_, stop_);
    for (Walker::Root& root : roots) CO_TRY(co_await walker.walkFiles(std::move(root), visit));
    auto plan = co_await search_.run();
    CO_TRY(plan);
    plan_ = std::move(*plan);
    for (const auto& [path, error] : plan_.unreadable) noteSkipped(path, error);
    co_return Result<void>{};
  }

  Task<Result<void>> replace() {
    Result<void> supported;
    const auto moved = [this](std::span<const tiering::FileChunk> chunks) {
      for (const auto& chunk : chunks) freedBytes_ += chunk.bytes;
    };
    const auto done = [&](const tiering::Move& move, const Result<void>& outcome) {
      if (outcome) return noteShared(move);
      if (outcome.error().code == Errc::kNotSupported)
        supported = outcome;
      else if (outcome.error().code != Errc::kStale)
        noteSkipped(move.file.path, outcome.error(), originalOf(move));
    };
    if (options_.dryRun) {
      for (const tiering::Move& move : plan_.moves) {
        moved(move.file.chunks);
        noteShared(move);
      }
      co_return Result<void>{};
    }
    tiering::Mover mover(link_, stop_,
                         {.sharePercent = options_.sharePercent,
                          .wanted = [&] { return supported.has_value(); },
                          .done = done,
                          .moved = moved});
    co_await mover.run(plan_.moves);
    co_return supported;
  }

  [[nodiscard]] const std::string& originalOf(const tiering::Move& move) const {
    return plan_.originals.at(move.file.chunks.front().original);
  }

  void noteShared(const tiering::Move& move) {
    ++shared_;
    if (options_.summary) return;
    const std::string& original = originalOf(move);
    if (!options_.json)
      return printLine(shownName(move.file.path) + ": " + formatBytes(move.file.bytes()) +
                       ", as in " + shownName(original));
    nlohmann::json& j = duplicates_.emplace_back();
    setName(j, "path", move.file.path);
    setName(j, "original", original);
    j["bytes"] = move.file.bytes();
  }

  void noteSkipped(const std::string& path, const Error& error, const std::string& original = {}) {
    if (!isHarmless(error.code)) ++failed_;
    const std::string why = error.message.empty() ? error.text() : error.message;
    const std::string of = original.empty() ? "" : " (original: " + shownName(original) + ")";
    if (!options_.json) return printLine(shownName(path) + of + ": skipped: " + printable(why));
    skipped_.push_back({{"why", why}});
    setName(skipped_.back(), "path", path);
    if (!original.empty()) setName(skipped_.back(), "original", original);
  }

  void printLine(const std::string& text) const {
    if (onTerminal_) std::cerr << "\r\x1b[K";
    std::cout << text << std::endl;
  }

  Task<void> showProgress() {
    while (!co_await stop_.waitFor(250ms)) {
      if (plan_.moves.empty())
        std::cerr << "\r" << filesText(examined_) << "; chunks to examine: " << search_.left();
      else
        std::cerr << "\r" << shared_ << " of " << filesText(plan_.moves.size()) << ", "
                  << formatBytes(freedBytes_) << " freed";
      std::cerr << "\x1b[K";
    }
    std::cerr << "\r\x1b[K";
  }

  void printTotals() const {
    std::cout << "examined " << filesText(examined_) << " with " << formatBytes(examinedBytes_);
    if (leftOut_ != 0)
      std::cout << "; left out " << leftOut_ << " below " << formatBytes(options_.minBytes)
                << (options_.minAgeSec != 0 ? " or recently modified" : "");
    std::cout << "\n"
              << (options_.dryRun ? "would free " : "freed ") << formatBytes(freedBytes_) << " in "
              << filesText(shared_);
    if (plan_.sharedBytes != 0)
      std::cout << "; " << formatBytes(plan_.sharedBytes) << " were shared already";
    std::cout << std::endl;
  }

  void printAsJson() {
    printJson({{"dry_run", options_.dryRun},
               {"files_examined", examined_},
               {"bytes_examined", examinedBytes_},
               {"files_left_out", leftOut_},
               {"files", shared_},
               {"bytes_freed", freedBytes_},
               {"bytes_shared_before", plan_.sharedBytes},
               {"duplicates", std::move(duplicates_)},
               {"skipped", std::move(skipped_)}});
  }

  tiering::Link& link_;
  const DedupeOptions& options_;
  const bool onTerminal_ = ::isatty(STDERR_FILENO) == 1;
  Event stop_;
  tiering::DuplicateSearch search_;
  tiering::DuplicatePlan plan_;
  uint64_t examined_ = 0, leftOut_ = 0, shared_ = 0, failed_ = 0;  // files
  uint64_t examinedBytes_ = 0, freedBytes_ = 0;
  nlohmann::json duplicates_ = nlohmann::json::array(), skipped_ = nlohmann::json::array();
};

}  // namespace

Task<Result<void>> dedupe(Env& env, const DedupeOptions& options) {
  std::vector<Endpoint> servers;
  std::vector<Walker::Root> roots;
  for (const std::string& path : options.paths) {
    auto at = mountedPath(path);
    CO_TRY(at);
    if (viewOf(at->ino) != 0)
      co_return fail(Errc::kInvalid, quotedName(path) +
                                         ": is inside a snapshot or a view; name "
                                         "ordinary files or directories");
    if (roots.empty()) servers = at->servers;
    if (!std::ranges::is_permutation(servers, at->servers))
      co_return fail(Errc::kInvalid, quotedName(path) + ": is mounted from other servers than " +
                                         quotedName(options.paths.front()) +
                                         "; name paths of one mount");
    roots.push_back({at->ino, path, {}});
  }
  tiering::Link link(env, servers);
  link.nameCaller = nameThisProcess;
  DedupeRun run(link, options);
  auto done = co_await run.run(std::move(roots));
  co_await link.close();
  co_return done;
}

}  // namespace cairn::tools

// `cairn cp`: runs the walk, and prints its result.
#include <fcntl.h>
#include <sys/file.h>

#include <cstdio>
#include <filesystem>

#include "common/config/config.h"
#include "tools/cairn/bulk/copier.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"

namespace cairn::tools::bulk {

namespace {

nlohmann::json copyAsJson(const CopyCounts& c, double seconds) {
  return {{"copied", c.copied.load()},
          {"updated", c.updated.load()},
          {"unchanged", c.unchanged.load()},
          {"deleted", c.deleted.load()},
          {"excluded", c.excluded.load()},
          {"errors", c.errors.load()},
          {"mismatches", c.mismatches.load()},
          {"copied_bytes", c.copiedBytes.load()},
          {"verified_bytes", c.verifiedBytes.load()},
          {"seconds", seconds}};
}

void printCopy(const CopyOptions& options, const CopyCounts& c, double seconds) {
  std::string text = options.dryRun ? "dry run: " : "";
  text += std::to_string(c.copied) + " copied (" + formatBytes(c.copiedBytes) + "), " +
          std::to_string(c.updated) + " updated, " + std::to_string(c.unchanged) + " unchanged";
  if (options.deletes) text += ", " + std::to_string(c.deleted) + " deleted";
  if (c.excluded != 0) text += ", " + std::to_string(c.excluded) + " excluded";
  if (options.verify) text += ", " + formatBytes(c.verifiedBytes) + " verified";
  if (c.errors != 0)
    text += ", " + std::to_string(c.errors) + (c.errors == 1 ? " error" : " errors");
  std::printf("%s in %.1f s\n", text.c_str(), seconds);
}

// Returns a descriptor that holds a shared lock on the file, or -1.
int lockShared(const char* path) {
  const OwnedFd file(::open(path, O_RDONLY | O_CLOEXEC));
  return file.fd >= 0 && ::flock(file.fd, LOCK_SH | LOCK_NB) == 0 ? ::dup(file.fd) : -1;
}

// Schedules and mirrors keep a snapshot while one of its files is locked. Returns the descriptor
// that holds such a lock, or -1. FUSE does not pass on the locks of directories.
int lockFileIn(const Node& top) {
  namespace fs = std::filesystem;
  if (top.type() == S_IFREG) return lockShared(top.path().c_str());
  std::error_code error;  // the copy meets the same error, and reports it
  fs::recursive_directory_iterator at(top.path(), fs::directory_options::skip_permission_denied,
                                      error);
  for (; at != fs::end(at); at.increment(error)) {
    const Node entry(AT_FDCWD, at->path());
    if (entry.type() == S_IFDIR && isView(entry).value_or(true)) at.disable_recursion_pending();
    if (entry.type() != S_IFREG) continue;
    if (const int locked = lockShared(entry.path().c_str()); locked >= 0) return locked;
  }
  return -1;
}

}  // namespace

int copyTree(const CopyOptions& options) {
  const auto start = std::chrono::steady_clock::now();
  // The given path may lead through a link that is deleted.
  const auto ends =
      findEnds(options.deletes ? resolved(options.source) : options.source, options.target);
  if (!ends) return exitCodeOf(fail(ends.error()));
  const OwnedFd keepsSnapshot(isInSnapshots(*ends->top) ? lockFileIn(*ends->top) : -1);
  ::umask(0);
  auto changes = nlohmann::json::array();
  const ChangeSink onChange = [&](const char* action, const std::string& path) {
    if (options.json) return setName(changes.emplace_back() = {{"action", action}}, "path", path);
    if (::isatty(STDOUT_FILENO) == 1) std::fputs("\r\x1b[K", stdout);  // the line of progress
    std::printf("%-6s %s\n", action, shownName(path).c_str());
  };
  const auto pruned = pruneTarget(options, *ends, onChange);
  if (!pruned) return exitCodeOf(fail(pruned.error()));
  Copier copier(options, *ends, *pruned, onChange);
  // Linux locks a directory for each new name, so the threads gain most in different directories.
  walkTrees({ends->source}, copier,
            {.crossMounts = true, .filesTogether = true, .idleThreadsHelp = true});
  copier.sync();
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
  if (options.json) {
    nlohmann::json j = copyAsJson(copier.counts, took.count());
    if (options.dryRun) j["changes"] = std::move(changes);
    printJson(j);
  } else {
    printCopy(options, copier.counts, took.count());
  }
  const CopyCounts& counts = copier.counts;
  const bool differs =
      options.dryRun && options.verify && counts.copied + counts.updated + counts.deleted != 0;
  return counts.errors == 0 && !differs ? 0 : 1;
}

}  // namespace cairn::tools::bulk

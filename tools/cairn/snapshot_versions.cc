// `cairn snapshot versions`: the states that one path had in the snapshots. It uses only the mount,
// so it needs no key, and shows only the files that the user can reach.
#include <sys/stat.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <iostream>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/output.h"
#include "tools/cairn/snapshot.h"

namespace cairn::tools {
namespace versions {
namespace {

using Path = std::filesystem::path;

// The ctime is a part of it, because a program can overwrite a file and then restore its mtime.
struct Identity {
  int64_t ctimeNs, mtimeNs;
  uint64_t sizeBytes;
  InodeId ino;
  auto operator<=>(const Identity&) const = default;
};

struct Version {
  Path copy;  // in the first snapshot that was found; empty if no snapshot has this version
  std::map<uint32_t, std::string> snapshots;  // their names, by view number
  bool current = false;
};
using Versions = std::map<Identity, Version>;

bool isOutOfReach(int error) {
  return error == ENOENT || error == ENOTDIR || error == EACCES || error == ESTALE;
}

// `snapshot` is empty for the live file.
Result<void> add(Versions& found, const Path& path, const std::string& snapshot) {
  struct stat st{};
  if (::lstat(path.c_str(), &st) != 0)
    return isOutOfReach(errno) ? Result<void>{}
                               : fail(errnoError(errno, quotedName(path.native())));
  const InodeId ino(st.st_ino);
  if (!snapshot.empty() && !inSnapshot(ino)) return {};  // a symbolic link has led out of it
  const auto nanos = [](timespec t) { return Duration(t.tv_sec * 1s).count() + t.tv_nsec; };
  // A directory's times do not show the changes below it, so each snapshot counts as a version.
  Version& version = found[{nanos(st.st_ctim), nanos(st.st_mtim), static_cast<uint64_t>(st.st_size),
                            S_ISDIR(st.st_mode) ? ino : liveOf(ino)}];
  if (snapshot.empty()) {
    version.current = true;
  } else {
    if (version.copy.empty()) version.copy = path;
    version.snapshots[viewOf(ino)] = snapshot;
  }
  return {};
}

Result<void> addSnapshotsIn(Versions& found, const Path& dir, const Path& path) {
  const Path list = dir / ".snap", below = path.lexically_relative(dir);
  std::error_code error;
  for (std::filesystem::directory_iterator at(list, error), end; at != end; at.increment(error))
    TRY(add(found, (at->path() / below).lexically_normal(), at->path().filename()));
  if (!error || isOutOfReach(error.value())) return {};
  return fail(errnoError(error.value(), quotedName(list.native())));
}

// A directory that was removed and made again shows no older snapshot. So all directories above the
// path are searched.
Result<Versions> versionsOf(const std::string& given) {
  std::error_code error;
  Path path = std::filesystem::absolute(given, error);
  if (!error) path = std::filesystem::weakly_canonical(path, error);
  if (error) return fail(errnoError(error.value(), quotedName(given)));
  Path dir = path;
  while (!std::filesystem::is_directory(dir, error) && dir.has_relative_path())
    dir = dir.parent_path();
  const auto at = locatePath(dir);
  TRY(at);
  if (inSnapshot(at->ino))
    return fail(Errc::kInvalid, quotedName(given) + ": name a path outside of snapshots and views");
  Versions found;
  TRY(add(found, path, ""));
  for (;; dir = dir.parent_path()) {
    TRY(addSnapshotsIn(found, dir, path));
    if (dir == at->mount || !dir.has_relative_path()) return found;
  }
}

Result<void> print(const std::string& path, bool json) {
  const auto found = versionsOf(path);
  TRY(found);
  if (found->empty())
    return fail(Errc::kNotFound, quotedName(path) +
                                     " does not exist, and is in no snapshot that you can read; "
                                     "check the name, or try: cairn trash ls");
  nlohmann::json all = nlohmann::json::array();
  std::vector<std::vector<std::string>> rows{{"CHANGED", "SIZE", "SNAPSHOTS", "CURRENT", "PATH"}};
  for (const auto& [id, version] : *found) {
    const std::string shown = version.copy.empty() ? path : version.copy.native();
    std::vector<std::string> names;
    for (const auto& [view, name] : version.snapshots) names.push_back(name);
    all.push_back({{"ctime", timeText(id.ctimeNs)},
                   {"mtime", timeText(id.mtimeNs)},
                   {"bytes", id.sizeBytes},
                   {"snapshots", names},
                   {"current", version.current}});
    setName(all.back(), "path", shown);
    rows.push_back({timeText(id.ctimeNs), formatBytes(id.sizeBytes), std::to_string(names.size()),
                    version.current ? "yes" : "-", shownName(shown)});
  }
  if (json)
    printJson(all);
  else
    printTable(rows);
  return {};
}

}  // namespace
}  // namespace versions

void addVersionsCommand(CLI::App& snapshot, int& exitCode) {
  auto* command =
      snapshot.add_subcommand("versions", "List the different versions of a file in all snapshots");
  const auto* path =
      command->add_option("PATH", "A file on a mount; it may be removed")->required();
  const auto* json = command->add_flag("--json")->description("Print JSON");
  command->callback([path, json, &exitCode] {
    exitCode = exitCodeOf(versions::print(path->as<std::string>(), json->count() != 0));
  });
}

}  // namespace cairn::tools

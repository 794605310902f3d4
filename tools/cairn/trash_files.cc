#include "tools/cairn/trash_files.h"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <iostream>
#include <set>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/long_paths.h"
#include "tools/cairn/output.h"
#include "tools/cairn/trash_tree.h"

namespace cairn::tools::trash {
namespace {

struct Amount {
  uint64_t entries = 0, bytes = 0;

  void add(const Entry& entry) {
    ++entries;
    bytes += entry.size;
  }
};

std::string entriesText(uint64_t n) {
  return std::to_string(n) + (n == 1 ? " entry" : " entries");
}

bool inTime(const Entry& e, const Selection& s) {
  return e.timeNs >= s.sinceNs.value_or(INT64_MIN) && e.timeNs < s.beforeNs.value_or(INT64_MAX);
}

bool pathExists(const std::string& path) {
  struct stat st{};
  return lstatLongPath(path, st) == 0;
}

std::unexpected<Error> nothingFound() {
  return fail(Errc::kNotFound,
              "nothing in the trash matches; try cairn trash ls on a directory further up. cairn "
              "trash status shows where removed files are kept");
}

Amount amountOf(const Entry& e, Amount sum = {}) {
  sum.add(e);
  for (const Entry& child : e.inside) sum = amountOf(child, sum);
  return sum;
}

// The entries that are restored together with the directory. Of each name, only the newest counts.
std::set<const Entry*> companions(const Entry& dir, const Selection& s) {
  std::map<std::string_view, const Entry*> byName;
  for (const Entry& e : dir.inside)
    if (s.sinceNs ? inTime(e, s) : e.process == dir.process) byName[e.name] = &e;
  std::set<const Entry*> chosen;
  for (const auto& [name, entry] : byName) chosen.insert(entry);
  return chosen;
}

Result<std::vector<Removed>> removedAtOrBelow(const std::string& path) {
  auto found = removedAt(path);
  TRY(found);
  auto below = removedBelow(path);
  TRY(below);
  std::ranges::move(*below, std::back_inserter(*found));
  return found;
}

// ---- ls ----

struct Line {
  std::string path;
  const Entry* entry;
  Amount amount;
};

// Counts `e` in the line `above`. If that is null, `e` gets a line of its own.
void addLines(const std::string& path, const Entry& e, Line* above, const Selection& s,
              std::map<uint64_t, Line>& lines) {
  if (!inTime(e, s)) return;
  Line& line = above != nullptr ? *above : (lines[e.id] = {path, &e, {}});
  line.amount.add(e);
  const auto together = companions(e, s);
  for (const Entry& child : e.inside)
    addLines(path + "/" + child.name, child, !s.all && together.contains(&child) ? &line : nullptr,
             s, lines);
}

void printLinesAsJson(const std::map<uint64_t, Line>& lines) {
  nlohmann::json all = nlohmann::json::array();
  for (const auto& [id, line] : lines) {
    const Entry& e = *line.entry;
    all.push_back({{"id", id},
                   {"inode", e.ino},
                   {"directory", e.isDirectory()},
                   {"owner", e.owner},
                   {"removed", timeText(e.timeNs)},
                   {"removed_by", nullptr},
                   {"entries", line.amount.entries},
                   {"bytes", line.amount.bytes}});
    if (e.remover != UINT32_MAX) all.back()["removed_by"] = e.remover;
    setName(all.back(), "path", line.path);
  }
  printJson(all);
}

void printLines(const std::map<uint64_t, Line>& lines) {
  const std::string here = resolvedLongPath(".") + "/";
  std::map<uint32_t, std::string> users{{UINT32_MAX, "-"}};
  std::vector<std::vector<std::string>> rows{{"ID", "REMOVED", "BY", "ENTRIES", "SIZE", "PATH"}};
  for (const auto& [id, line] : lines) {
    const Entry& e = *line.entry;
    if (!users.contains(e.remover)) {
      const passwd* user = ::getpwuid(e.remover);
      users[e.remover] = user != nullptr ? user->pw_name : std::to_string(e.remover);
    }
    const std::string path = line.path.substr(line.path.starts_with(here) ? here.size() : 0);
    rows.push_back({std::to_string(id), timeText(e.timeNs), users[e.remover],
                    std::to_string(line.amount.entries), formatBytes(line.amount.bytes),
                    shownName(path + (e.isDirectory() ? "/" : ""))});
  }
  if (!lines.empty()) printTable(rows);
}

// ---- restore ----

// The version of `path` to restore; none if the trash has no version that matches.
Result<std::vector<Removed>> chooseVersion(const std::string& path, const Selection& s) {
  auto found = removedAt(path);
  TRY(found);
  std::erase_if(*found,
                [&](const Removed& r) { return !inTime(r.top, s) || (s.id && r.top.id != *s.id); });
  if (found->empty()) return found;
  found->erase(found->begin(), found->end() - 1);
  const Removed& r = found->front();
  const Entry& first = r.parents.empty() ? r.top : r.parents.front();
  const std::string place = r.directory + "/" + first.name;
  if (!pathExists(place) || (s.newName && r.parents.empty())) return found;
  std::string advice =
      "a newer " + quotedName(first.name) +
      " is in the way; restore the removed one beside it with: cairn trash restore " +
      quotedName(place) + " --id " + std::to_string(first.id) + " --as NAME";
  if (r.parents.empty() && first.isDirectory())
    advice.insert(0,
                  "to bring files back into this directory, add /. to the path. The trash also has "
                  "an older directory of this name, but ");
  return fail(Errc::kExists, advice);
}

// Prints the latest removals, each with its newest path. `found` has the newest first.
void printRemovals(const std::vector<Removed>& found) {
  constexpr size_t kShown = 10;
  std::map<uint64_t, Line> lines, nested;
  std::map<Process, Line*> byProcess;
  for (const Removed& r : found) {
    Line*& line = byProcess[r.top.process];
    if (line == nullptr && lines.size() < kShown)
      line = &(lines[r.top.id] = {r.path(), &r.top, {}});
    if (line != nullptr) addLines(r.path(), r.top, line, {}, nested);
  }
  printLines(lines);
  if (byProcess.size() > kShown) std::cout << "For earlier removals, see: cairn trash ls\n";
}

// The entries to restore below an existing directory, the newest first. The user must choose among
// several removals, because the latest is often that of a lock file.
Result<std::vector<Removed>> chooseBelow(const std::string& path, const Selection& s) {
  auto found = removedBelow(path);
  TRY(found);
  std::ranges::reverse(*found);
  std::erase_if(*found, [&](const Removed& r) { return !inTime(r.top, s); });
  const auto named =
      std::ranges::find_if(*found, [&](const auto& r) { return !s.id || r.top.id == *s.id; });
  if (named == found->end()) return std::vector<Removed>();
  auto byAnother = [process = named->top.process](const Removed& r) {
    return r.top.process != process;
  };
  if (s.id) std::erase_if(*found, byAnother);
  if (s.sinceNs || std::ranges::none_of(*found, byAnother)) return found;
  printRemovals(*found);
  return fail(Errc::kInvalid,
              "several processes have removed files here; the latest are listed above. Add --id ID "
              "to undo the removals of one, or --since TIME for all");
}

std::string destinationOf(const Removed& r, const Selection& s) {
  return std::filesystem::path(r.path()).replace_filename(s.newName.value_or(r.top.name));
}

// An interrupted restore has taken its top entry from the trash, so a repeat cannot find that
// entry. Adds advice to the repeat's error if the trash has entries below the destination.
std::unexpected<Error> withRest(Error error, std::filesystem::path path, const Selection& s) {
  if (!s.id && !s.newName) return fail(error);
  if (!path.has_filename()) path = path.parent_path();
  if (s.newName) path.replace_filename(*s.newName);
  if (path.filename() != ".") path /= ".";
  Amount rest;
  if (const auto found = removedBelow(path))
    for (const Removed& r : *found) rest = amountOf(r.top, rest);
  if (rest.entries == 0) return fail(error);
  const std::string name = quotedName(path.string());
  return fail(error.code,
              error.message + ". Still in the trash, and to be purged: " +
                  entriesText(rest.entries) + " below " + name +
                  ". If a restore was interrupted, complete it with: cairn trash restore " + name);
}

class Restorer {
 public:
  explicit Restorer(const Selection& selection) : s_(selection) {}

  // `all` has the newest first. A failure does not stop the other entries. finish() reports it.
  void restore(const std::vector<Removed>& all) {
    // The MDS refuses only the exact name, but a mount may ignore case. Such a mount lists the
    // directory again after each restore, so all lookups come first.
    std::vector<const Removed*> free;
    // If the newest version of a name fails, an older one must not take that name.
    std::set<std::string> queued;
    for (const Removed& r : all) {
      const std::string destination = destinationOf(r, s_);
      if (pathExists(destination))
        taken_ += amountOf(r.top).entries;
      else if (queued.insert(destination).second)
        free.push_back(&r);
      else
        earlier_ += amountOf(r.top).entries;
    }
    for (const Removed* r : free) restoreWithParents(*r);
  }

  Result<void> finish() const {
    if (done_.entries != 0)
      std::cout << "Restored " << entriesText(done_.entries) << ", " << formatBytes(done_.bytes)
                << ".\n";
    auto note = [](uint64_t n, const char* why) {
      if (n != 0) std::cout << "Still in the trash: " << entriesText(n) << why << ".\n";
    };
    note(earlier_, " of earlier removals; see: cairn trash ls");
    note(taken_, " with a name that is in use; see: cairn trash restore --as");
    note(hidden_, " of other users");
    if (done_.entries + failed_ == 0) return fail(Errc::kExists, "nothing was restored");
    if (failed_ == 0) return {};
    return fail(Errc::kIo, entriesText(failed_) + " could not be restored; the first: " + failure_);
  }

 private:
  void restoreWithParents(const Removed& r) {
    auto dir = Directory::open(r.directory);
    std::string path = top_ = r.directory;
    for (const Entry& parent : r.parents) {
      path += "/" + parent.name;
      if (!succeeded(dir, path) || !succeeded(dir->restore(parent.id, parent.name), path)) return;
      done_.add(parent);
      dir = dir->enter(parent.name);
    }
    if (succeeded(dir, path)) restoreTree(*dir, path, r.top, s_.newName.value_or(r.top.name));
  }

  void restoreTree(const Directory& dir, std::string path, const Entry& e,
                   const std::string& name) {
    path += "/" + name;
    const auto restored = dir.restore(e.id, name);
    if (!restored && restored.error().code == Errc::kExists && !s_.newName) {
      taken_ += amountOf(e).entries;
      return;
    }
    if (!succeeded(restored, path)) return;
    done_.add(e);
    if (done_.entries % 10000 == 0) std::cerr << "cairn: " << done_.entries << " entries so far\n";
    const auto together = companions(e, s_);
    hidden_ += e.hidden;
    for (const Entry& child : e.inside)
      if (!together.contains(&child)) earlier_ += amountOf(child).entries;
    if (together.empty()) return;
    const auto inner = dir.enter(name);
    if (!succeeded(inner, path)) return;
    for (const Entry* child : together) restoreTree(*inner, path, *child, child->name);
  }

  template <class T>
  bool succeeded(const Result<T>& result, const std::string& path) {
    if (result || failed_++ != 0) return result.has_value();
    failure_ = quotedName(path) + ": " + result.error().message + ". The rest stays in the trash; ";
    if (result.error().code == Errc::kQuota) failure_ += "make room (see: cairn quota ls), and ";
    failure_ += "find it with: cairn trash ls " + quotedName(top_);
    return false;
  }

  const Selection& s_;
  Amount done_;
  uint64_t earlier_ = 0, taken_ = 0, hidden_ = 0, failed_ = 0;
  std::string top_;  // the existing directory of the present restoreWithParents()
  std::string failure_;
};

int64_t firstRemovalNs(const Entry& e, const Selection& s) {
  int64_t first = e.timeNs;
  for (const Entry* child : companions(e, s)) first = std::min(first, firstRemovalNs(*child, s));
  return first;
}

// Fails if the trash had purged a part of the removals that `restored` undoes at or below `path`.
Result<void> checkComplete(const std::string& path, const std::vector<Removed>& restored,
                           const Selection& s) {
  // Older losses belong to another removal: a gateway is one process for weeks, and pids repeat.
  constexpr std::chrono::nanoseconds kLongestPause = std::chrono::minutes(1);
  constexpr size_t kShown = 10;
  auto losses = lossesBelow(path);
  if (!losses) {
    std::cerr << "cairn: cannot check for purged files: " << losses.error().message << "\n";
    return {};
  }
  int64_t firstNs = INT64_MAX;
  for (const Removed& r : restored) firstNs = std::min(firstNs, firstRemovalNs(r.top, s));
  size_t count = 0;
  for (const auto& [dir, loss] : *losses) {
    if (loss.timeNs < s.sinceNs.value_or(firstNs - kLongestPause.count())) continue;
    if ((s.id || !s.sinceNs) && loss.process != restored.front().top.process) continue;
    if (count++ < kShown) std::cout << "Purged from: " << shownName(dir + "/") << "\n";
  }
  if (count == 0) return {};
  return fail(
      Errc::kNotFound,
      std::to_string(count) + (count == 1 ? " directory" : " directories") +
          " may lack files that the trash had purged; take those from a snapshot or a backup");
}

// ---- purge ----

struct Purger {
  const Selection& s;
  Amount done = {};
  uint64_t foreign = 0;

  // `chosen`: true if --id is not given, or names `parent` or a directory above it.
  Result<void> purgeInside(const Directory& via, const Entry& parent, bool chosen) {
    std::vector<uint64_t> ids;
    for (const Entry& e : parent.inside) {
      const bool matches = chosen || e.id == s.id;
      const uint64_t foreignBefore = foreign;
      TRY(purgeInside(via, e, matches));
      if (!matches || !inTime(e, s)) continue;
      foreign += e.hidden;
      if (const uid_t user = ::geteuid(); user != 0 && user != e.owner) {
        ++foreign;
        continue;
      }
      ids.push_back(e.id);
      if (foreign == foreignBefore) done.add(e);  // otherwise the directory stays for its files
    }
    return via.purge(parent, ids);
  }
};

}  // namespace

Result<void> listFiles(const std::string& path, const Selection& s) {
  auto found = removedAtOrBelow(path);
  TRY(found);
  if (found->empty() && !pathExists(path)) return nothingFound();
  std::map<uint64_t, Line> lines;
  for (const Removed& r : *found) addLines(r.path(), r.top, nullptr, s, lines);
  (s.json ? printLinesAsJson : printLines)(lines);
  return {};
}

Result<void> restoreFiles(const std::string& path, const Selection& s) {
  auto chosen = chooseVersion(path, s);
  const bool below = chosen && chosen->empty() && !s.newName;
  if (below) chosen = chooseBelow(path, s);
  TRY(chosen);
  if (chosen->empty()) return withRest(nothingFound().error(), path, s);
  if (s.newName && pathExists(destinationOf(chosen->front(), s)))
    return withRest(
        Error(Errc::kExists, quotedName(*s.newName) + " exists; give another name with --as"), path,
        s);
  Restorer restorer(s);
  restorer.restore(*chosen);
  const auto done = restorer.finish();
  const auto complete = checkComplete(below ? path : destinationOf(chosen->front(), s), *chosen, s);
  return done ? complete : done;
}

Result<void> purgeFiles(const std::string& path, const Selection& s) {
  auto found = removedAtOrBelow(path);
  TRY(found);
  if (found->empty() && !pathExists(path)) return nothingFound();
  // The entries of one directory share their requests.
  std::map<std::pair<std::string, uint64_t>, Entry> parents;
  for (Removed& r : *found) {
    const Entry parent = r.parents.empty() ? Entry() : r.parents.back();
    parents.try_emplace({r.directory, parent.ino}, parent)
        .first->second.inside.push_back(std::move(r.top));
  }
  Purger purger{s};
  for (const auto& [place, parent] : parents) {
    auto via = Directory::open(place.first);
    TRY(via);
    TRY(purger.purgeInside(*via, parent, !s.id));
  }
  if (s.id && purger.done.entries + purger.foreign == 0) return nothingFound();
  std::cout << "Purged " << entriesText(purger.done.entries) << ", "
            << formatBytes(purger.done.bytes) << ".\n";
  if (purger.foreign == 0) return {};
  return fail(Errc::kPermission, "still in the trash: " + entriesText(purger.foreign) +
                                     " that only the owner or root may purge");
}

}  // namespace cairn::tools::trash

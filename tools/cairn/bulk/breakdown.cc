// `cairn du --by`: divides the files of a tree into *categories*, such as owners or ranges of age.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <mutex>
#include <span>
#include <unordered_map>

#include "common/base/units.h"
#include "common/config/config.h"
#include "tools/cairn/bulk/commands.h"
#include "tools/cairn/bulk/mount_visitor.h"
#include "tools/cairn/output.h"
#include "tools/cairn/quota_owners.h"

namespace cairn::tools::bulk {

namespace {

struct CategoryRange {
  uint64_t from;  // days or bytes
  const char* name;
};
constexpr CategoryRange kAgeRanges[] = {{1095, "3 years or more"},   {365, "1 to 3 years"},
                                        {180, "180 days to 1 year"}, {90, "90 to 180 days"},
                                        {30, "30 to 90 days"},       {7, "7 to 30 days"},
                                        {1, "1 to 7 days"},          {0, "under 1 day"}};
constexpr CategoryRange kSizeRanges[] = {{16 * kGiB, "16 GiB or more"},
                                         {kGiB, "1 to 16 GiB"},
                                         {64 * kMiB, "64 MiB to 1 GiB"},
                                         {kMiB, "1 to 64 MiB"},
                                         {64 * kKiB, "64 KiB to 1 MiB"},
                                         {4 * kKiB, "4 to 64 KiB"},
                                         {1, "under 4 KiB"},
                                         {0, "empty"}};

// Empty if the categories are not ranges.
std::span<const CategoryRange> rangesOf(UsageBy by) {
  if (by == UsageBy::kAge || by == UsageBy::kAccess) return kAgeRanges;
  if (by == UsageBy::kSize) return kSizeRanges;
  return {};
}

// Numbers and long suffixes, as in "core.4711", would give each file a category of its own.
std::string extensionOf(std::string_view path) {
  constexpr size_t kLongest = 12;
  const std::string_view name = path.substr(path.rfind('/') + 1);
  const size_t dot = name.rfind('.');
  if (dot == name.npos || dot == 0 || name.size() - dot - 1 > kLongest ||
      name.find_first_not_of("0123456789", dot + 1) == name.npos)
    return "";
  std::string extension(name.substr(dot));
  for (char& c : extension)
    if (c >= 'A' && c <= 'Z') c += 'a' - 'A';
  return extension;
}

struct Category {
  uint64_t number = 0;  // the id of an owner, or the index of a range
  std::string extension = {};
  auto operator<=>(const Category&) const = default;
};

struct FileSums {
  uint64_t files = 0, apparentBytes = 0, storedBytes = 0;

  void add(const FileSums& more) {
    files += more.files;
    apparentBytes = saturatedSum(apparentBytes, more.apparentBytes);
    storedBytes = saturatedSum(storedBytes, more.storedBytes);
  }
  [[nodiscard]] nlohmann::json json() const {
    return {{"files", files}, {"apparent_bytes", apparentBytes}, {"stored_bytes", storedBytes}};
  }
};

struct Breakdown {
  using Row = std::pair<Category, FileSums>;
  std::vector<Row> rows;
  FileSums total, rest;  // `rest` sums the categories that --top hides
  size_t omitted = 0;
};

// Counts one tree.
class CategoryCounter : public MountVisitor {
 public:
  explicit CategoryCounter(UsageBy by) : by_(by) {}

  bool begin(TreeEntry& top) override {
    Status status{};
    if (const int error = statusOf(top, status))
      report(top, error);
    else
      accepted_ = accept(top, status);
    return accepted_ && count(top, status);
  }

  bool listed(TreeEntry& entry) override {
    Status status{};
    const int error = statusOf(entry, status);
    if (error != 0 && error != ENOENT) report(entry, error);
    return error == 0 && !isMountPoint(status) && count(entry, status);
  }

  void leave(TreeEntry& directory, int error) override {
    if (error != 0 && error != ENOENT) report(directory, error);
  }

  [[nodiscard]] std::string progress() const override {
    return "counted " + std::to_string(seen_) + " names";
  }

  // Empty if the tree was not counted. Call it once, after the walk.
  std::optional<Breakdown> finish(size_t top) {
    if (!accepted_) return std::nullopt;
    for (const auto& [ino, file] : linked_) sums_[file.first].add(file.second);
    for (size_t i = 0; i < rangesOf(by_).size(); ++i) sums_.try_emplace({i});
    Breakdown out;
    out.rows.assign(sums_.begin(), sums_.end());
    for (const auto& [category, sums] : out.rows) out.total.add(sums);
    if (!rangesOf(by_).empty()) return out;
    std::ranges::sort(out.rows, [](const auto& a, const auto& b) {
      return std::tie(b.second.storedBytes, a.first) < std::tie(a.second.storedBytes, b.first);
    });
    for (; top != 0 && out.rows.size() > top; out.rows.pop_back(), ++out.omitted)
      out.rest.add(out.rows.back().second);
    return out;
  }

 private:
  [[nodiscard]] Category rangeOf(uint64_t value) const {
    size_t index = 0;
    while (rangesOf(by_)[index].from > value) ++index;
    return {index};
  }

  [[nodiscard]] uint64_t daysSince(int64_t seconds) const {
    return static_cast<uint64_t>(nowSec_ - std::clamp<int64_t>(seconds, 0, nowSec_)) / (24h / 1s);
  }

  [[nodiscard]] Category categoryOf(const TreeEntry& file, const Status& status) const {
    switch (by_) {
      case UsageBy::kUser:
        return {status.stx_uid};
      case UsageBy::kGroup:
        return {status.stx_gid};
      case UsageBy::kAge:
        return rangeOf(daysSince(status.stx_mtime.tv_sec));
      case UsageBy::kAccess:
        return rangeOf(daysSince(std::max(status.stx_atime.tv_sec, status.stx_mtime.tv_sec)));
      case UsageBy::kSize:
        return rangeOf(status.stx_size);
      case UsageBy::kType:
        break;
    }
    return {.extension = extensionOf(file.name)};
  }

  // Returns true for a directory, which the walk then enters.
  bool count(TreeEntry& entry, const Status& status) {
    ++seen_;
    entry.type = IFTODT(status.stx_mode);
    if (entry.type == DT_DIR) return true;
    const Category category = categoryOf(entry, status);
    const FileSums file{1, status.stx_size, status.stx_blocks * 512};
    const std::lock_guard lock(mutex_);
    if (status.stx_nlink <= 1) {
      sums_[category].add(file);
    } else {
      // The names may differ in their extensions, and the threads meet them in any order.
      Category& chosen = linked_.try_emplace(status.stx_ino, category, file).first->second.first;
      chosen = std::max(chosen, category);
    }
    return false;
  }

  const UsageBy by_;
  const int64_t nowSec_ = std::chrono::system_clock::now().time_since_epoch() / 1s;
  bool accepted_ = false;
  std::atomic<uint64_t> seen_ = 0;

  std::mutex mutex_;  // guards the members below
  std::map<Category, FileSums> sums_;
  std::unordered_map<uint64_t, Breakdown::Row> linked_;  // files with several names, by inode
};

std::string categoryName(UsageBy by, const Category& category) {
  if (by == UsageBy::kType) return category.extension;
  if (!rangesOf(by).empty()) return rangesOf(by)[category.number].name;
  const auto kind = by == UsageBy::kUser ? QuotaOwner::Kind::kUser : QuotaOwner::Kind::kGroup;
  return quota::ownerName({kind, static_cast<uint32_t>(category.number)})
      .value_or(std::to_string(category.number));
}

nlohmann::json breakdownJson(const std::string& path, UsageBy by, const Breakdown& breakdown) {
  nlohmann::json j = breakdown.total.json();
  setName(j, "path", path);
  j["omitted"] = breakdown.omitted;
  j["categories"] = nlohmann::json::array();
  for (const auto& [category, sums] : breakdown.rows) {
    nlohmann::json& row = j["categories"].emplace_back(sums.json());
    setName(row, "name", categoryName(by, category));
    if (!rangesOf(by).empty())
      row[by == UsageBy::kSize ? "from_bytes" : "from_days"] = rangesOf(by)[category.number].from;
    else if (by != UsageBy::kType)
      row["id"] = category.number;
  }
  return j;
}

void printBreakdown(const std::string& path, UsageBy by, const Breakdown& breakdown) {
  constexpr const char* kTitles[] = {"USER", "GROUP", "LAST WRITE", "LAST USE", "SIZE", "TYPE"};
  std::printf("%10s  %10s  %10s  %6s  %10s  %s\n", "STORED", "APPARENT", "FILES", "SHARE",
              "CUMULATIVE", kTitles[static_cast<size_t>(by)]);
  const uint64_t all = breakdown.total.storedBytes;
  const auto print = [all](const FileSums& sums, uint64_t cumulative, const std::string& name) {
    std::printf(
        "%10s  %10s  %10s  %5.1f%%  %10s  %s\n", formatBytes(sums.storedBytes).c_str(),
        formatBytes(sums.apparentBytes).c_str(), std::to_string(sums.files).c_str(),
        all == 0 ? 0 : 100 * static_cast<double>(sums.storedBytes) / static_cast<double>(all),
        formatBytes(cumulative).c_str(), name.c_str());
  };
  uint64_t cumulative = 0;
  for (const auto& [category, sums] : breakdown.rows) {
    std::string name = categoryName(by, category);
    if (rangesOf(by).empty()) name = name.empty() ? "(none)" : shownName(name);
    cumulative = saturatedSum(cumulative, sums.storedBytes);
    print(sums, cumulative, name);
  }
  if (breakdown.omitted != 0)
    print(breakdown.rest, all,
          "(" + std::to_string(breakdown.omitted) + " more; --top 0 shows all)");
  print(breakdown.total, all, "total of " + shownName(path));
}

}  // namespace

int showBreakdown(const UsageOptions& options, UsageBy by) {
  int exitCode = 0;
  auto all = nlohmann::json::array();
  for (const std::string& path : options.paths) {
    CategoryCounter counter(by);
    walkTrees({path}, counter, {});
    exitCode |= counter.exitCode();
    const auto breakdown = counter.finish(options.top);
    if (!breakdown) continue;
    if (options.json)
      all.push_back(breakdownJson(path, by, *breakdown));
    else
      printBreakdown(path, by, *breakdown);
  }
  if (options.json) printJson(all);
  return exitCode;
}

}  // namespace cairn::tools::bulk

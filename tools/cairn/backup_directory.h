// The local directory of `cairn mds backup`. It belongs to one cluster, and one process at a time
// writes it. All calls block, and their changes are durable when they return.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "common/base/owned_fd.h"
#include "common/base/result.h"

namespace cairn::tools {

class BackupDirectory {
 public:
  static constexpr const char* kUnfinished = ".part";  // the suffix of a file that is arriving

  explicit BackupDirectory(std::string path) : path_(std::move(path)) {}

  // Creates and locks the directory. An existing directory must be empty or from an earlier run.
  Result<void> open();
  // Records that the directory belongs to `cluster`. Errors: kWrongCluster if the directory already
  // belongs to another cluster.
  Result<void> claim(const std::string& cluster);

  // nullopt if the file is missing.
  [[nodiscard]] Result<std::optional<uint64_t>> sizeOf(const std::string& name) const;
  [[nodiscard]] bool holds(const std::string& name, uint64_t offset, std::string_view bytes) const;
  // Creates the file if it is missing.
  Result<void> append(const std::string& name, std::string_view bytes);
  // Renames `name` + kUnfinished to `name`. An existing journal called `name` is kept under another
  // name, because older dumps may need entries that a restored server lacks. A restore reads both.
  Result<void> finish(const std::string& name);
  Result<void> remove(const std::string& name);
  // Deletes each file that is not `listed`, if three dumps have arrived since its last change. This
  // delay keeps the backup from being emptied when a server has lost its files. Also deletes all
  // unfinished files; if the dump `arriving` is given, only those of other dumps.
  Result<void> prune(const std::set<std::string>& listed, const std::string& arriving = "");

 private:
  [[nodiscard]] std::string at(const std::string& name) const { return path_ + "/" + name; }
  // Describes errno.
  [[nodiscard]] std::unexpected<Error> failure(const std::string& name) const;
  [[nodiscard]] Result<std::set<std::string>> names() const;

  const std::string path_;
  std::optional<OwnedFd> opened_;
};

// True for the kinds of names that a server gives to dumps, journals and change files.
bool isBackupFileName(std::string_view name);

}  // namespace cairn::tools

// Makes entries in a target directory. A name never shows a partial file, and an old file keeps its
// name until the new file replaces it.
#pragma once

#include <functional>
#include <set>

#include "tools/cairn/bulk/node.h"

namespace cairn::tools::bulk {

struct Place {
  int directory = -1;
  std::string name;
  bool taken = false;  // true if an entry has this name, and is to be replaced
};

// Fails if `place.taken` is set and the directory is append-only. makeAt() checks this too.
Result<void> checkReplaceable(const Place& place);

// `make` creates an entry with the name that it is given, and returns -1 with errno set on failure.
// If `place.taken` is set, `make` gets a temporary name, and makeAt() then renames the entry.
Result<void> makeAt(const Place& place, const std::function<int(const char* name)>& make);
// Makes a hard link.
Result<void> linkAt(const Place& place, const Node& file);

// Fails unless the directory lists all these names. On a filesystem that ignores case, the copy of
// "a" replaces the copy of "A" without an error.
Result<void> checkHasNames(const Node& directory, std::set<std::string> names);

// A regular file that gets its name in publish(). Until then the file has no name (O_TMPFILE), so
// it vanishes if the process ends. On a filesystem without O_TMPFILE, the file has a temporary name
// instead.
class NewFile {
 public:
  // Check `node.error` afterwards.
  NewFile(Place place, mode_t mode);
  ~NewFile();

  // Names the file, and closes it. Requires: the file's data is durable.
  Result<void> publish();

 private:
  int create(mode_t mode);
  [[nodiscard]] bool hasTemporaryName() const;

  const Place place_;
  std::string temporary_;  // empty if the file has no temporary name

 public:
  Node node;
};

}  // namespace cairn::tools::bulk

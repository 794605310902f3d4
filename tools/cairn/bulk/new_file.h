// Makes entries in a target directory so that a name never shows a partial file, and never lacks
// its old file before the new one is there.
#pragma once

#include <functional>
#include <set>

#include "tools/cairn/bulk/node.h"

namespace cairn::tools::bulk {

struct Place {
  int directory = -1;
  std::string name;
  bool taken = false;  // by an entry that is to be replaced
};

// `make` creates an entry with the name that it is given, and returns as a system call does. If the
// place is taken, that name is a temporary one, which is then renamed.
Result<void> makeAt(const Place& place, const std::function<int(const char* name)>& make);
// Makes a hard link.
Result<void> linkAt(const Place& place, const Node& file);

// Fails unless the directory lists all these names. On a filesystem that ignores case, the copy of
// "a" replaces the copy of "A" without an error.
Result<void> checkHasNames(const Node& directory, std::set<std::string> names);

// A regular file that gets its name last. Until then it has no name (O_TMPFILE), so the end of the
// process removes it. On a filesystem without that feature it has the temporary name.
class NewFile {
 public:
  // Check `node.error` afterwards.
  NewFile(Place place, mode_t mode);
  ~NewFile();

  // Names the file, and closes it. Requires: the data is durable if the place is taken.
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

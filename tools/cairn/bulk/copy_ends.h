// Finds the two ends of a `cairn cp`, SOURCE and TARGET. Refuses a copy that is impossible or
// unsafe, for example if TARGET is inside SOURCE.
#pragma once

#include "tools/cairn/bulk/commands.h"
#include "tools/cairn/bulk/node.h"

namespace cairn::tools::bulk {

struct CopyEnds {
  std::string source, target;    // without final slashes; `source` is no symbolic link
  std::unique_ptr<Node> top;     // the source
  std::unique_ptr<Node> parent;  // the directory that holds the target
  std::string name;              // of the target in `parent`
};
Result<CopyEnds> findEnds(std::string source, std::string target);

bool isOnCairn(const Node& node);
bool isInSnapshots(const Node& node);  // also true for .snap itself
// True if the name in `directory` is where a Cairn filesystem records its mirrors and received
// snapshots. Those records refer to its inode numbers, so a copy must leave them alone.
bool isLedgers(const Node& directory, const std::string& name);
// True if `directory` is a Cairn view. Always false on a mount with the option noviews, and if this
// user may not read the directory.
Result<bool> isView(const Node& directory);
// Also true if two mounts of one cluster show the same inode.
bool isSameInode(const Node& a, const Node& b);
// True if `directory` is a mount point, and the directory mounted there is also part of `tree`
// through another mount. An example is a bind mount of a subdirectory of `tree`.
bool isMountedFrom(const Node& directory, const Node& tree);
// Fails if `directory` may be a Cairn view, is .snap, or is inside .snap. Creating a name there
// does not make an ordinary entry. For example, mkdir in .snap takes a snapshot.
Result<void> checkTakesCopies(const Node& directory, const std::string& path);

// Fails if a removal in `target`, the existing top of the copy, could remove a part of the source.
Result<void> checkSourceIsOutside(const CopyEnds& ends, const Node& target,
                                  const CopyOptions& options);
// True if a symbolic link of the source leads to `copy`, or below it. People leave such a link when
// they move data to the target by hand, so `copy` then holds the only data.
bool leadsInto(int directory, const std::string& link, const Node& copy);

}  // namespace cairn::tools::bulk

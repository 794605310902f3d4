// An inode as the MDS stores it.
//
// A new field must also go into:
//   - encodeInode() and decodeInode() in file_records.cc. Older records must still decode.
//   - mds/FORMAT.md, which describes the record.
//   - Attr in common/schema/types.capnp and Inode::write() in machine.cc, if clients need it.
//     client/core/mds_codec.cc then decodes it into ServerAttr (client/core/server_attr.h).
//   - record_text.cc, if `cairn-mds --inspect` should show it.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/protection.h"
#include "common/schema/types.capnp.h"

namespace cairn::mds {

// A large truncation frees its chunks in several steps. The chunks that still wait to be freed are
// *condemned*. A chunk of the file is condemned if its index is at least `from` and its id is less
// than `below`. `below` is the next chunk id at the time of the truncation. Ids grow, so a chunk
// that is allocated after the truncation is not condemned.
struct Condemned {
  uint32_t from = 0;
  uint64_t below = 0;
  bool operator==(const Condemned&) const = default;
};

// Identifies an entry in the trash (mds/trash/README.md).
struct TrashRef {
  InodeId dir;  // the directory from which the name was removed
  uint64_t id = 0;
  bool operator==(const TrashRef&) const = default;
};

struct Inode {
  InodeId ino;
  uint32_t generation = 0, mode = 0, nlink = 0, uid = 0, gid = 0;
  uint64_t rdev = 0, size = 0;
  int64_t atimeNs = 0, mtimeNs = 0, ctimeNs = 0, btimeNs = 0;
  PoolId pool;
  uint32_t chunkCount = 0;  // records in the chunk map, condemned ones included
  // Regular files: true if there may be nonzero bytes past the end of the file, in the chunk that
  // contains the end or in later chunks.
  bool tailUnclean = false;
  // Regular files: the only session that may have uncommitted data past the end of the file. A
  // session becomes the writer when it creates and opens the file in one request, zeroes the tail,
  // or changes the size. For further cases, see noteWriter() in mds/ops/attributes.h. If the file
  // has chunks, all other sessions treat the tail as unclean. 0 if there is no writer.
  SessionId writer;
  // The parent directory; 0 if the inode has several names, or if the directory is unknown.
  InodeId parent;
  // For an inode with several names: the directory of each name, so a directory can occur twice.
  // The list can be incomplete, because it is limited and older releases did not write it.
  std::vector<InodeId> linkDirs;
  static constexpr size_t kMaxLinkDirs = 16;  // also limits the walks from one file to the root
  uint64_t changeVersion = 0, dataVersion = 0;
  std::string target;  // symlinks: the path that the link points to
  uint32_t xattrCount = 0, xattrListBytes = 0;
  std::vector<Condemned> condemned;  // regular files; ascending in both `from` and `below`
  // Snapshots are numbered in the order of their creation (mds/state/versions.h). These two fields
  // are snapshot numbers, and are updated each time this record is written:
  //   - `since`: the newest snapshot in the whole filesystem. Only later snapshots can contain this
  //     version of the record.
  //   - `seen`: the newest snapshot that contains an earlier version of this inode; 0 if none does.
  uint64_t since = 0, seen = 0;
  bool linkable = false;  // true if made without a name (O_TMPFILE) and never linked since
  // Regular files: true if the file may have holes inside chunks, or space reserved past the end.
  bool sparse = false;
  std::optional<uint64_t> blocks;  // stored 4 KiB blocks of a sparse file; empty if not counted
  bool view = false;  // true for a directory with the xattr user.cairn.kind (client/views)
  Protection protection;
  InodeId quota;  // the quota that the inode is charged to (mds/quota/README.md); 0: none
  InodeId scope;  // the nearest directory above with quotas of users or groups; 0: none
  // The end of the space that fallocate(2) has reserved. Has no meaning unless it is above `size`.
  uint64_t allocatedEnd = 0;
  uint64_t trashNames = 0;  // the number of this inode's names that are in the trash
  // A file may have several trash entries. The file's size is added to TrashBin::bytes only once,
  // for the entry `mainEntry`.
  TrashRef mainEntry;
  uint64_t trashEntries = 0;  // directories: the number of their entries that are in the trash
  // The top directory of the inode's realm (mds/server/README.md); 0: none. Once set, it never
  // changes.
  InodeId realm;
  // The write-once directory at or above this inode (mds/worm/README.md); 0: none. Once set, it
  // never changes.
  InodeId worm;
  bool pinned = false;  // true for a directory that has, or had, a sealed file below it

  // True if the chunk is condemned (see Condemned). Queries hide such chunks.
  [[nodiscard]] bool condemns(uint32_t index, ChunkId id) const;
  // The recorded directories of the inode's names: either `parent` or `linkDirs`.
  [[nodiscard]] std::span<const InodeId> parents() const {
    return parent ? std::span(&parent, 1) : std::span(linkDirs);
  }
  // If this is false, the inode may have a name in any directory.
  [[nodiscard]] bool knowsAllParents() const { return parent || linkDirs.size() == nlink; }
  [[nodiscard]] bool isDirectory() const;
  [[nodiscard]] bool isRegular() const;
  [[nodiscard]] bool isSymlink() const;
  // True if `session` must zero the tail (Attr.tailUnclean) before it extends the file. If `writer`
  // is another session, that session may have expired and left uncommitted data in the tail. A file
  // without chunks has no such data, because OSDs hold only chunks that are in the chunk map.
  [[nodiscard]] bool tailUncleanFor(SessionId session) const {
    return tailUnclean || (writer != session && chunkCount != 0);
  }
  // The number of 4 KiB blocks that the file would store if its chunks had no holes.
  [[nodiscard]] uint64_t denseBlocks() const;
  void write(schema::Attr::Builder attr) const;
};

}  // namespace cairn::mds

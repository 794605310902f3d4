// Chooses the pool for a file, based on its rule and its pin. Ignores free space. Pure.
#pragma once

#include <string>
#include <vector>

#include "common/tiering/rule.h"

namespace cairn::tiering {

inline constexpr WallNs kNever = INT64_MAX;

// How many bytes of a file of `size` bytes lie in the chunk at `index`.
uint64_t bytesInChunk(uint64_t size, uint32_t index);

struct FileChunk {
  uint32_t index = 0;
  ChunkId id;
  PoolId pool;
  uint64_t bytes = 0;     // an estimate if the file is sparse
  ChunkId original = {};  // for Reason::kDuplicate: the chunk whose blocks this chunk is to share
};

struct FileInfo {
  InodeId ino;
  std::string path;
  uint32_t nlink = 1;
  uint64_t size = 0;
  WallNs atimeNs = 0, mtimeNs = 0, ctimeNs = 0;
  std::vector<FileChunk> chunks;  // even an empty file may have some
  bool uncounted = false;         // if true, bytes() may include holes

  // Does not set `path` and `chunks`.
  static FileInfo read(schema::TierEntry::Reader entry);
  // `density`: see schema::TierEntry.
  void addChunks(capnp::List<schema::ChunkRef>::Reader list, double density);
  // The time from which the file's age counts: its mtime if `byMtime`, otherwise the later of its
  // atime and mtime.
  [[nodiscard]] WallNs usedNs(bool byMtime) const;
  [[nodiscard]] uint64_t bytes() const;
};

// Why a file moves. The reasons are listed by priority: kPin moves are made first, and kStray moves
// last. If Move::urgent is set, the move has the priority of kRoom, whatever its reason.
// A rule has two limits for how full a pool is. If a pool is above the *high mark*, files move to a
// later stage until the pool is down to the *low mark*.
enum class Reason : uint8_t {
  kPin,
  kRoom,  // the file's pool is above the high mark (Rule::highPercent)
  kHeat,  // cairn-tierd has pinned the file because it is hot (often read)
  kAge,
  kStray,      // the file belongs in the first stage, but is in a pool that the rule does not name
  kMigration,  // the pool of the chunks is being emptied (migration.h)
  kDuplicate,  // the chunks stay in their pool, and become clones of equal chunks (duplicates.h)
};

struct Move {
  FileInfo file;  // `file.chunks` lists only the chunks that move
  Stage to;
  Reason reason = Reason::kAge;
  uint8_t lowPercent = 0;  // the low mark of the file's rule (Rule::lowPercent)
  bool urgent = false;     // true if the move frees space in a pool that is above its high mark
  bool kept = false;  // true if only snapshots hold the chunks; several may have the same index
};

// The index of the last stage for which the file is old enough and large enough at `now`.
size_t stageByAge(const Rule& rule, const FileInfo& file, WallNs now);
// Returns the move that `policy` (a rule and a pin) requires.
//   - A pinned file moves to the pool of its pin.
//   - Any other file moves to the stage that stageByAge() returns. Chunks that are already in a
//     later stage stay there.
//   - An empty file moves only for a pin that is not by heat.
// If nothing has to move, the result has no chunks.
Move decide(const Policy& policy, const FileInfo& file, WallNs now);
// The first time after `now` at which decide() may give another answer, if the file stays the same.
WallNs nextChange(const Policy& policy, const FileInfo& file, WallNs now);

}  // namespace cairn::tiering

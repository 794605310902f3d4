// Plans which files move to which pools. In each *pass*, cairn-tierd walks the directories and
// gives the files that it finds to a Planner. The planner also handles two conflicts (README.md):
//   - A file has several names (hard links), and the rules for these names choose different pools.
//   - There is too little free space to follow the rules.
// A dry run and a real run use the same plan. Pure.
#pragma once

#include <map>
#include <set>

#include "tools/tierd/room.h"

namespace cairn::tiering {

struct Amount {
  uint64_t files = 0, bytes = 0;
  void add(uint64_t more) {
    ++files;
    bytes += more;
  }
};

struct Plan {
  std::vector<Move> moves;       // in the order in which they are to be made
  std::map<PoolId, Amount> due;  // files due to move, by target pool; includes those that must wait
  uint64_t files = 0;            // files examined; a file counts once for each name
  uint64_t linkedFiles = 0;      // files that stay because the rules for their hard links disagree
  uint64_t waiting = 0;          // files that are due and cannot move now
  std::set<std::string> problems;
};

class Planner {
 public:
  // The plan has at most `limit` moves for each combination of Move::reason and target pool.
  // Further moves are left to a later pass. Reason::kRoom (a pool is too full) is an exception: the
  // plan has at most `limit` such moves in total, over all target pools.
  Planner(ClusterMap map, WallNs now, size_t limit = SIZE_MAX)
      : room_(std::move(map)), now_(now), limit_(limit) {}

  // Call once for each name of a file. Set `pinnedItself` if `policy.pin` is set on the file
  // itself, not on a directory above it. The file's own pin applies to all its names. Returns the
  // earliest time at which the file may have to move, assuming that the file is not changed.
  WallNs consider(const Policy& policy, const FileInfo& file, bool pinnedItself = false);
  Plan finish() &&;

 private:
  struct Linked {
    PoolId to;
    uint32_t names = 0;
    bool taken = false;
  };
  Move eviction(const Rule& rule, const FileInfo& file);
  bool allNamesAgree(const Move& move, bool pinnedItself);
  const std::string& obstacle(PoolId pool, bool urgent);
  std::string noRoomText(const Move& move);
  void admit(Move move);

  Room room_;
  const WallNs now_;
  const size_t limit_;
  Plan plan_;
  std::map<std::pair<Reason, PoolId>, std::vector<Move>> wanted_;
  // Moves that could free space in a pool that is too full, ordered by the file's last use.
  std::multimap<WallNs, Move> evictable_;
  std::map<InodeId, Linked> linked_;
  // The pools that are fuller than a rule allows. The value is the percentage that the rule allows
  // (Rule::highPercent).
  std::map<PoolId, uint8_t> crowded_;
  std::map<std::pair<PoolId, bool>, std::string> obstacles_;
  std::map<PoolId, std::string> tooLarge_;  // of noRoomText()
};

}  // namespace cairn::tiering

// The file `member` in the data directory: the member's identity, and which of its two database
// directories is valid. FORMAT.md has the format. The calls block.
#pragma once

#include "common/kv/kv.h"
#include "mds/group/member_log.h"
#include "mds/group/record.h"

namespace cairn::mds {

struct MemberFile {
  uint64_t token = 0;
  GroupRecord record;  // the newest record that this member has seen
  // Counts the databases that this member has had. 0: the member is waiting for its first copy of
  // the leader's database.
  uint64_t generation = 0;
  // Set while the log of a new database has yet to be created. The value is the position of the
  // last command that this database has applied.
  std::optional<LogPosition> newLog = {};

  static constexpr const char* kLogName = "/commands";
  [[nodiscard]] Uuid logIdentity() const { return {token, generation}; }
  // The subdirectory of a generation's database. Two names alternate.
  static std::string databaseName(uint64_t generation) {
    return generation % 2 == 1 ? "meta" : "meta-b";
  }
  // Builds the file for a group's first member. `applied` is the index of the last command that the
  // member's database `meta` has applied.
  static MemberFile ofFounder(Random& random, Uuid cluster, std::string address, LogIndex applied);

  // Errors: kNotFound, kCorrupt, kVersion.
  static Result<MemberFile> load(leveldb::Env& files, const std::string& directory);
  // Atomic, and durable when it returns.
  [[nodiscard]] Result<void> save(leveldb::Env& files, const std::string& directory) const;
};

}  // namespace cairn::mds

// Keeps a follower's copies of the leader's files up to date. These are the files that the leader
// writes outside its database. One Mirror handles one FileArea on one member: the audit trail, or
// the journal of moves. Any thread; the calls block.
//
// The follower reports the size of each file, and a checksum of its last bytes. If the checksum
// matches the leader's file, the leader sends only the bytes past that size. Otherwise it sends the
// whole file. This test is sufficient, because each file is either small or changed only by
// appends.
//
// If the two members' files differ, the cause may be that the leader's file is damaged or missing.
// So when a follower replaces or removes a file of audit or journal records, it keeps the old file
// as NAME.replaced.
#pragma once

#include "mds/group/options.h"

namespace cairn::mds {

class Mirror {
 public:
  static constexpr uint64_t kPartBytes = 256 * kKiB;

  struct Held {
    std::string name;
    uint64_t bytes = 0;
    uint32_t tailBytes = 0;
    uint64_t tailHash = 0;  // the checksum covers the last `tailBytes`
  };
  struct Missing {
    std::string name;
    uint64_t from = 0, to = 0;  // if `from` is 0, the bytes replace the follower's file
    bool recent = false;        // false: the leader has stopped appending to this file
  };
  struct Difference {
    std::vector<Missing> missing;
    std::vector<std::string> surplus;
  };

  Mirror(Env& env, const MemberOptions& options, FileArea area);
  [[nodiscard]] const std::string& directory() const { return directory_; }

  // ---- On the leader ----
  [[nodiscard]] Result<Difference> compare(const std::vector<Held>& follower) const;
  [[nodiscard]] Result<std::string> read(const std::string& name, uint64_t offset,
                                         uint64_t bytes) const;

  // ---- On a follower. Changes are durable when the calls return. ----
  [[nodiscard]] Result<std::vector<Held>> list() const;
  // See LeaderOrder.WriteFile in group.capnp.
  [[nodiscard]] Result<void> write(const std::string& name, uint64_t offset, std::string_view bytes,
                                   bool replace, bool last) const;
  [[nodiscard]] Result<void> remove(const std::string& name) const;
  // Removes each audit file NAME.replaced whose first record has a number below `first`.
  void dropExpired(uint64_t first) const;
  // Call once after a start: a process that was killed may have left changes that are not durable.
  [[nodiscard]] Result<void> syncAll() const;

 private:
  [[nodiscard]] bool covers(std::string_view name) const;
  [[nodiscard]] Result<std::vector<std::string>> names() const;  // sorted
  [[nodiscard]] Result<void> keepCopy(const std::string& name) const;
  [[nodiscard]] Result<uint64_t> tailHash(const Held& file) const;
  [[nodiscard]] std::string at(const std::string& name) const { return directory_ + "/" + name; }

  leveldb::Env& files_;
  const FileArea area_;
  const std::string directory_;  // empty: this member keeps no such files
};

}  // namespace cairn::mds

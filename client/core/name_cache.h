// Caches names, listings, attributes and extended attributes from the MDS while their leases are
// valid. MdsOps passes every reply to this cache, in the order of the replies. One reactor thread;
// `leases` outlives the cache.
//
// Before another mount changes an inode, the MDS recalls this mount's lease, and the inode leaves
// the cache (drop()). This mount's own mutations cause no recall. So the caller must announce each
// mutation to the cache by creating a Change object. Until that Change ends, the cache treats the
// affected inodes as unknown.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "client/core/lease_table.h"
#include "client/core/server_attr.h"

namespace cairn::client {

class NameCache {
 public:
  static constexpr size_t kLimitBytes = 64 * kMiB;
  explicit NameCache(LeaseTable& leases, size_t limitBytes = kLimitBytes)
      : leases_(leases), limitBytes_(limitBytes) {}

  // Null if unknown. The pointer is valid until the next call of a method of this cache.
  [[nodiscard]] const ServerAttr* attr(InodeId ino);
  // The inode that the name refers to: 0 if the name is known to be absent, nullopt if unknown.
  [[nodiscard]] std::optional<InodeId> name(InodeId dir, const std::string& name);
  // The entry that matches `name` if case is ignored: empty if there is none, nullopt if unknown. A
  // Change of other names in the directory does not make the answer unknown.
  [[nodiscard]] std::optional<std::string> spelling(InodeId dir, const std::string& name);
  // All entries of the directory, in the order of their readdir cookies. Null if unknown. The
  // pointer is valid until the cache is changed.
  [[nodiscard]] const std::vector<DirEntry>* listing(InodeId dir);
  // The inodes of up to `limit` known entries of the directory for which `wanted` is true.
  [[nodiscard]] std::vector<InodeId> entries(InodeId dir, size_t limit,
                                             const std::function<bool(InodeId)>& wanted);
  [[nodiscard]] bool knowsAllNames(InodeId dir);
  // The value of an extended attribute, or nullopt if the inode has none of that name.
  using Xattr = std::optional<std::string>;
  // Null if unknown. The pointer is valid until the cache is changed.
  [[nodiscard]] const Xattr* xattr(InodeId ino, const std::string& name);
  // Counts a lookup that the cache could not answer. Returns the number of such lookups in `dir`.
  // That number restarts at 0 with each new lease, and after doubtAttrs().
  uint32_t countMiss(InodeId dir);
  // Unlike the queries above, the next two functions do not mark any lease as recently used.
  [[nodiscard]] bool knowsAnythingOf(InodeId ino) const;
  [[nodiscard]] std::vector<InodeId> nonDirectoriesIn(InodeId dir) const;
  // False if a directory's lease has ended while a Change of a name in that directory is running.
  // Another mount may then have made that name refer to any inode. So the cache cannot tell which
  // inode the mutation changes.
  [[nodiscard]] bool knowsAllChanged() const { return unleasedBusy_ == 0; }

  // The learn functions cache a part of an MDS reply. Requires: the leases that this reply grants
  // are already in the LeaseTable.
  void learn(const ServerAttr& attr);
  void learn(InodeId dir, const std::string& name, InodeId ino);
  void learnListing(InodeId dir, const std::vector<DirEntry>& entries);
  void learnXattr(InodeId ino, const std::string& name, Xattr value);
  // Call when the MDS has stored the atime `atNs`. Updates the cached atime if `atNs` is later.
  void accessed(InodeId ino, int64_t atNs);
  // Marks the inode's cached attributes, extended attributes and listing as stale.
  void doubtAttr(InodeId ino);
  void doubtAttrs() { ++attrEpoch_; }
  // Forgets everything about the inode. Call when its lease has ended.
  void drop(InodeId ino);
  [[nodiscard]] size_t bytes() const { return bytes_; }

  // Create a Change before sending a mutation, and keep it until the reply is read. The Change ends
  // with done() or with its destructor. The cache then forgets the attributes of the affected
  // inodes. It also forgets each affected name for which done() was given no new inode.
  class Change {
   public:
    struct Name {
      InodeId dir;
      std::string name;
      // True if the mutation takes this name away from an inode, as unlink does. The mutation then
      // changes that inode too.
      bool unbinds = false;
    };
    Change(NameCache& cache, InodeId ino, std::vector<Name> names = {});
    ~Change() { end(); }
    Change(const Change&) = delete;
    Change& operator=(const Change&) = delete;

    // The inode that `names[i]` referred to when the mutation began, if that is known.
    [[nodiscard]] std::optional<InodeId> before(size_t i) const { return before_[i].ino; }
    // Call just before done(), for each inode that has lost a name (MdsReply.unbound). Without this
    // call, the cache may not know which inodes have changed. In that case the cache marks the
    // attributes of all inodes as stale.
    void unbound(InodeId ino) {
      cache_->doubtAttr(ino);
      reported_ = true;
    }
    // Call when the mutation has succeeded. Call it before passing the attributes of the reply to
    // learn(), because done() marks the cached attributes as stale. `after[i]` is the inode that
    // `names[i]` refers to after the mutation: 0 if the name is absent, nullopt if the inode is
    // unknown.
    void done(std::vector<std::optional<InodeId>> after = {}) { end(after); }

   private:
    struct Before {
      uint64_t since = 0;  // LeaseTable::since() of the directory
      std::optional<InodeId> ino;
    };
    void end(const std::vector<std::optional<InodeId>>& after = {});
    NameCache* cache_;
    std::vector<Name> names_;
    std::vector<Before> before_;
    std::vector<InodeId> inodes_;
    bool reported_ = false;  // unbound() was called
    bool blind_ = false;     // the mutation changes an inode whose number the cache does not know
  };

 private:
  // For each entry of a directory: the hash of its foldCase(), and its key in Entry::names.
  using CaseIndex = std::unordered_multimap<size_t, const std::string*>;
  struct Entry {
    uint64_t since = 0;      // LeaseTable::since() of the inode when this entry was made
    uint64_t attrEpoch = 0;  // `attr` is valid while this number equals attrEpoch_
    ServerAttr attr;
    std::unordered_map<std::string, InodeId> names;
    size_t present = 0;                 // counts the entries of `names` whose inode is not 0
    bool complete = false;              // true if every name in the directory is in `names`
    std::unique_ptr<CaseIndex> byCase;  // null before the first call of spelling()
    std::vector<DirEntry> listing;
    uint64_t listingEpoch = 0;  // `listing` is valid while this number equals attrEpoch_
    std::map<std::string, Xattr> xattrs;
    uint64_t xattrEpoch = 0, missEpoch = 0;  // likewise, for `xattrs` and `misses`
    uint32_t misses = 0;
    size_t bytes = 0;
  };
  struct Busy {
    uint32_t changes = 0;
    // True once two Changes of the inode have run at the same time. The order of their replies may
    // differ from the order in which the MDS executed the mutations.
    bool overlapped = false;
    bool unleased = false;                  // counted in unleasedBusy_
    std::vector<const std::string*> names;  // the names that these Changes concern in a directory
  };
  Entry* leased(InodeId ino);
  Entry* usable(InodeId ino) { return busy_.contains(ino) ? nullptr : leased(ino); }
  void noteIfComplete(Entry& dir) const;
  void indexByCase(Entry& dir);
  Entry* toFill(InodeId ino);
  void bind(Entry& dir, const std::string& name, std::optional<InodeId> ino);

  LeaseTable& leases_;
  const size_t limitBytes_;
  std::unordered_map<InodeId, Entry> entries_;
  std::unordered_map<InodeId, Busy> busy_;
  uint32_t blindChanges_ = 0, unleasedBusy_ = 0;
  uint64_t attrEpoch_ = 1;
  size_t bytes_ = 0;
};

}  // namespace cairn::client

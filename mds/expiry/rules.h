// Stores the expiry rules, and computes when a directory entry expires (README.md).
#pragma once

#include <algorithm>

#include "common/base/units.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

struct State;

struct ExpiryRule {
  // The leader records its clock in each rule at this interval.
  static constexpr Duration kTickEvery = 10min;

  InodeId dir;
  uint32_t afterSec = 0;  // 0: nothing below `dir` expires
  bool ignoreReads = false;
  uint16_t dirsFrom = 0;  // empty directories expire from this depth on; 0: never
  WallNs sinceNs = 0;     // ages count from this time at the earliest
  WallNs tickNs = 0;      // the last recorded time of the leader's clock
  bool operator==(const ExpiryRule&) const = default;

  [[nodiscard]] Duration after() const { return afterSec * 1s; }
  // A file's last use can be this much later than its recorded use (open_files.h).
  [[nodiscard]] Duration slack() const { return std::max<Duration>(after() / 30, 2s); }
  [[nodiscard]] bool countsOpens() const { return afterSec != 0 && !ignoreReads; }
  // False if `now` is so far from `tickNs` that the clock may have jumped.
  [[nodiscard]] bool trusts(WallNs now) const;
  // The time at which a file expires if its last use was at `usedNs`.
  [[nodiscard]] WallNs dueAfter(WallNs usedNs) const;
};

// The terms on which the entries of one directory expire.
struct ExpiryTerms {
  // The nearest rule. Directories between the rule's directory and the entries can have a mark (see
  // mark()). If a mark is later than `rule.sinceNs`, it replaces that time.
  ExpiryRule rule;
  uint32_t depth = 0;      // of the entries; 1 in the rule's own directory
  uint32_t ancestors = 0;  // of the directory, up to the root; termsIn() reads all of them
  bool operator==(const ExpiryTerms&) const = default;

  [[nodiscard]] bool active() const { return rule.afterSec != 0; }
};

// A view of the database, for one command or query.
class ExpiryRules {
 public:
  static constexpr WallNs kNever = INT64_MAX;

  explicit ExpiryRules(State& state) : state_(state) {}

  Result<std::optional<ExpiryRule>> own(InodeId dir);
  // hasOwn() and directories() do not decode the rules, so they include damaged ones.
  Result<bool> hasOwn(InodeId dir);
  Result<std::vector<InodeId>> directories();
  // The rules of the directories whose inode numbers are above `after`, ascending.
  Result<std::vector<ExpiryRule>> list(InodeId after = {}, size_t limit = SIZE_MAX);
  // The rule that `args` would store at the time `now`.
  // Errors: kInvalid for the root, or for a directory in which nothing can expire.
  Result<ExpiryRule> ruleFor(const Inode& dir, schema::ExpirySet::Reader args, WallNs now);
  // Makes own() and termsIn() behave as if `rule` were stored.
  void assume(const ExpiryRule& rule) { assumed_ = rule; }

  Result<ExpiryTerms> termsIn(InodeId dir);
  // Like termsIn(), but reads no ancestors. `above` are the terms of the directory's parent.
  // Requires: the directory has no rule of its own, and isExemptFromExpiry() is false for its name.
  Result<ExpiryTerms> termsBelow(ExpiryTerms above, const Inode& dir);
  // The time at which an entry expires, or kNever. `terms` are those of the entry's directory.
  Result<WallNs> dueNs(const ExpiryTerms& terms, const Inode& entry);

  // The latest of the file's ctime, atime and mark.
  Result<WallNs> recordedUse(const Inode& file);

  void put(const ExpiryRule& rule);
  // Stores a *mark*: the inode counts as used at `timeNs`. A directory's mark also applies to a
  // descendant if the descendant's rule is set above that directory. A rule with `ignoreReads`
  // ignores a file's own mark.
  void mark(InodeId ino, WallNs timeNs);
  // Deletes the inode's rule and its mark.
  Result<void> drop(const Inode& inode);

 private:
  Result<WallNs> markOf(InodeId ino);
  Result<bool> isExemptItself(const Inode& dir);
  Result<std::optional<uint32_t>> ancestorsUnlessExempt(InodeId dir);

  State& state_;
  std::optional<ExpiryRule> assumed_;
};

// True for the names under which Cairn's programs keep their own files. These never expire.
bool isExemptFromExpiry(std::string_view name);

Result<ExpiryRule> decodeExpiryRule(std::string_view key, std::string_view value);

}  // namespace cairn::mds

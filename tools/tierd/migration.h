// Moves the chunks of one pool to another, and changes the layouts, rules and pins that name the
// old pool (README.md, "Migration"). A migration saves no progress: the next run finds the
// remaining work. One reactor thread.
#pragma once

#include <set>

#include "tools/tierd/mover.h"

namespace cairn::tiering {

// The things that a migration can change or move.
struct PoolUsers {
  uint64_t policies = 0, layouts = 0, chunks = 0, bytes = 0;
  uint64_t keptChunks = 0;  // only snapshots hold them; they are not in `chunks` and `bytes`
  [[nodiscard]] uint64_t count() const { return policies + layouts + chunks + keptChunks; }
};

// Everything that keeps a pool from being removed.
struct PoolSurvey {
  PoolUsers users;
  uint64_t doubtfulBytes = 0;  // the part of `users.bytes` that may be holes
  uint64_t heldChunks = 0;     // chunks that only snapshots hold
  std::set<std::pair<InodeId, std::string>> snapshots;  // their directories and names
  uint64_t unfreedChunks = 0;  // all other chunks: the MDS frees them in the background

  [[nodiscard]] bool unused() const { return users.count() + heldChunks + unfreedChunks == 0; }
};

class Migration {
 public:
  // `link` must outlive this object. `sharePercent`: see Pacer. With `snapshots`, the chunks that
  // only snapshots hold move too.
  Migration(Link& link, PoolId from, PoolId to, unsigned sharePercent, bool snapshots)
      : link_(link),
        reactor_(link.env().reactor),
        from_(from),
        to_(to),
        sharePercent_(sharePercent),
        snapshots_(snapshots),
        stop_(reactor_) {}

  // Called when run() begins to wait for a silent client. The text names the file, the client and
  // the remedy. May be empty.
  std::function<void(const std::string&)> onWait;

  // Surveys the old pool, and changes nothing. Errors: kInvalid (a rule names both pools), and
  // those of migration_checks.h.
  Task<Result<void>> prepare();
  // Requires: prepare() has succeeded. A file that cannot move is no error; see left().
  Task<Result<void>> run();
  // The path from the root of the filesystem; "inode N" if it is not known.
  Task<Result<std::string>> pathOf(InodeId ino);

  // Everything that still uses the old pool, as of the last survey by prepare() or run().
  [[nodiscard]] const PoolSurvey& left() const { return left_; }
  // Grows during run().
  [[nodiscard]] const PoolUsers& done() const { return done_; }
  // The first kMaxFailures files that could not move.
  [[nodiscard]] const std::map<InodeId, Error>& failures() const { return failures_; }
  static constexpr size_t kMaxFailures = 20;

 private:
  using Kind = schema::TierRequest::Users::Kind;
  using Page = schema::TierReply::Users::Reader;
  using Visit = Task<Result<void>> (Migration::*)(Page);

  Task<Result<InMessage>> ask(Link::Fill fill);
  Task<Result<void>> search(Kind kind, Visit visit);
  Task<Result<void>> survey();
  Task<Result<void>> count(Page page);
  Task<Result<InMessage>> askToReplace(std::span<const uint64_t> inodes);
  Task<Result<void>> replaceIn(std::span<const uint64_t> inodes, uint64_t& counter);
  Task<Result<void>> awaitBlocked();
  Task<Result<void>> changeLayouts(Page page);
  Task<Result<void>> moveFiles(Page page);
  Task<Result<void>> moveKept(Page page);
  Task<Result<void>> moveAll(std::vector<Move> moves);
  Task<Result<void>> awaitFreeing();
  [[nodiscard]] Move moveOf(schema::TierEntry::Reader entry) const;
  [[nodiscard]] Result<void> checkPools() const;

  Link& link_;
  Reactor& reactor_;
  const PoolId from_, to_;
  const unsigned sharePercent_;
  const bool snapshots_;
  Event stop_;  // never set: the process may end at any moment
  PoolSurvey left_;
  std::vector<uint64_t> policies_;     // the inodes whose rule or pin names the old pool
  std::vector<Move> postponed_;        // see moveKept()
  std::map<uint64_t, Error> blocked_;  // the inodes that a silent client keeps from changing
  PoolUsers done_;
  std::map<InodeId, Error> failures_;
};

}  // namespace cairn::tiering

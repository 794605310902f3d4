// One owner's read and write locks on byte ranges of one file. Implements the range arithmetic of
// POSIX record locks for the MDS and clients. Pure; any thread.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace cairn {

// Ordered by strength: each type includes the rights of the earlier ones.
enum class LockType : uint8_t { kNone, kRead, kWrite };
// Locks of flock(2), or byte-range locks. Locks in different spaces never conflict (LOCKS.md).
enum class LockSpace : uint8_t { kFlock, kRange };

inline constexpr uint64_t kLastLockByte = INT64_MAX;

// A contiguous byte range with one lock type.
struct LockPiece {
  uint64_t start = 0, end = kLastLockByte;  // first and last byte, inclusive
  LockType type = LockType::kNone;
  uint32_t pid = 0;
  bool operator==(const LockPiece&) const = default;
};

class LockRanges {
 public:
  // Replaces the locks in the range of `piece`; type kNone unlocks the range. Adjacent pieces of
  // the same type are merged with `piece`, and the merged piece has `piece.pid`.
  void set(const LockPiece& piece);
  // The pieces in the range, clipped to it.
  [[nodiscard]] std::vector<LockPiece> within(uint64_t start, uint64_t end) const;
  // The first piece that would conflict if another owner locked the range with `type`. The piece is
  // not clipped to the range.
  [[nodiscard]] std::optional<LockPiece> excluding(uint64_t start, uint64_t end,
                                                   LockType type) const;
  // True if setting the piece would release or downgrade a lock.
  [[nodiscard]] bool lessened(const LockPiece& piece) const;
  [[nodiscard]] std::vector<LockPiece> all() const { return within(0, kLastLockByte); }
  [[nodiscard]] bool empty() const { return pieces_.empty(); }
  [[nodiscard]] size_t size() const { return pieces_.size(); }
  [[nodiscard]] size_t writing() const { return writing_; }  // number of write pieces

 private:
  struct Rest {
    uint64_t end;
    LockType type;
    uint32_t pid;
  };
  using Pieces = std::map<uint64_t, Rest>;  // keyed by first byte; the pieces do not overlap
  // The first piece that ends at or after `at`.
  [[nodiscard]] Pieces::const_iterator from(uint64_t at) const;
  void cutAt(uint64_t at);
  Pieces::iterator insert(uint64_t start, Rest rest);
  Pieces::iterator erase(Pieces::iterator it);

  Pieces pieces_;
  size_t writing_ = 0;
};

}  // namespace cairn

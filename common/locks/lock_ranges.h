// The read locks and write locks that one owner holds on byte ranges of one file. Splits and merges
// the ranges as POSIX record locks require. Used by the MDS and by clients. Pure; any thread.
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
// The two kinds of lock: flock(2) locks and byte-range locks. A lock of one kind never conflicts
// with a lock of the other kind (LOCKS.md).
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
  // Replaces the locks in the range of `piece` with `piece`. If `piece.type` is kNone, the range is
  // unlocked. Adjacent pieces of the same type are merged with `piece`, and the merged piece gets
  // `piece.pid`.
  void set(const LockPiece& piece);
  // The pieces in the range, clipped to it.
  [[nodiscard]] std::vector<LockPiece> within(uint64_t start, uint64_t end) const;
  // Returns the first piece that conflicts with another owner's request to lock [start, end] with
  // `type`. The piece is not clipped to that range.
  [[nodiscard]] std::optional<LockPiece> excluding(uint64_t start, uint64_t end,
                                                   LockType type) const;
  // True if set(piece) would release a lock, or would turn a write lock into a read lock.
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

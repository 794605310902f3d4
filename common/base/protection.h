// The flags of chattr(1) that protect a file or a directory from changes; see cairn-protection(7).
#pragma once

#include <cstdint>
#include <string_view>

#include "common/base/result.h"

namespace cairn {

struct Protection {
  static constexpr uint8_t kImmutable = 1, kAppendOnly = 2, kAll = 3;
  // The file lies below a read-only directory. This flag is neither stored nor sent.
  static constexpr uint8_t kReadOnly = 128;
  uint8_t flags = 0;  // as on the wire
  // 0 unless the file is *sealed* (cairn-worm(7)). A sealed file is immutable, and its *retention*
  // ends at this time. INT64_MAX means never.
  int64_t sealedUntilNs = 0;

  [[nodiscard]] bool any() const { return flags != 0; }
  [[nodiscard]] bool immutable() const { return (flags & kImmutable) != 0; }
  [[nodiscard]] bool appendOnly() const { return (flags & kAppendOnly) != 0; }
  [[nodiscard]] bool sealed() const { return sealedUntilNs != 0; }
  [[nodiscard]] std::string_view name() const {
    if (immutable()) return appendOnly() ? "immutable+append-only" : "immutable";
    return appendOnly() ? "append-only" : "unprotected";
  }

  // For a change that only adds bytes at the end of a file, or a name to a directory.
  [[nodiscard]] Result<void> allowsAdding() const {
    if ((flags & kReadOnly) != 0)
      return fail(Errc::kReadOnly, "the directory is read-only; see `cairn readonly ls`");
    if (sealed()) return fail(Errc::kPermission, "it is sealed; `cairn worm ls` shows until when");
    if (immutable()) return fail(Errc::kPermission, "it is immutable; `chattr -i` lifts that");
    return {};
  }
  // For any other change.
  [[nodiscard]] Result<void> allowsChanging() const {
    TRY(allowsAdding());
    if (!appendOnly()) return {};
    return fail(Errc::kPermission, "it is append-only; `chattr -a` lifts that");
  }
  // For adding, removing or renaming one of the inode's names.
  [[nodiscard]] Result<void> allowsRemoving(int64_t nowNs) const {
    if (!sealed() || sealedUntilNs > nowNs) return allowsChanging();
    return Protection{static_cast<uint8_t>(flags & ~kImmutable)}.allowsChanging();
  }
};

}  // namespace cairn

// Renames a snapshot that a restore has brought back, to `removed.NUMBER.NAME`. Its data may have
// changed (mds/server/removed_snapshots.h). It is not removed again, because the restore may be an
// attempt to rescue it. Repeating the command changes nothing.
//
// Errors: none.
#include <algorithm>

#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> snapshotRevived(OpContext& ctx, uint64_t number) {
  const auto& all = ctx.state().snapshots.all;
  const std::string prefix = "removed." + std::to_string(number) + ".";
  const auto found = all.find(number);
  if (found == all.end() || found->second.name.starts_with(prefix)) return {};
  Snapshot renamed = found->second;
  renamed.scheduled = false;
  renamed.lockedUntilNs = 0;
  const auto clashes = [&](const auto& other) {
    return other.second.isAt(renamed.home(), renamed.name);
  };
  for (unsigned attempt = 0; std::ranges::any_of(all, clashes); ++attempt) {
    const std::string count = attempt == 0 ? "" : std::to_string(attempt) + ".";
    renamed.name = (prefix + count + found->second.name).substr(0, kMaxNameBytes);
  }
  ctx.putSnapshot(renamed);
  return {};
}

}  // namespace cairn::mds::ops

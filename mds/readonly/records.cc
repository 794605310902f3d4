#include "mds/readonly/records.h"

#include "mds/state/keys.h"
#include "mds/state/state.h"

namespace cairn::mds {

Result<bool> ReadOnlyRecords::contains(InodeId dir) {
  auto stored = state_.txn.get(keys::readOnly(dir));
  TRY(stored);
  return stored->has_value();
}

// A directory stays read-only if its record is damaged. Only the time is lost.
Result<std::map<InodeId, int64_t>> ReadOnlyRecords::all() {
  std::map<InodeId, int64_t> found;
  const std::string prefix(1, keys::kReadOnly);
  TRY(state_.txn.scan(prefix, prefix, [&](std::string_view key, std::string_view value) {
    found.emplace(keys::be64(key, 1), decodeNumber(key, value).value_or(0));
    return true;
  }));
  return found;
}

Result<void> ReadOnlyRecords::add(InodeId dir, int64_t timeNs) {
  auto listed = contains(dir);
  TRY(listed);
  if (!*listed) state_.txn.put(keys::readOnly(dir), encodeNumber(static_cast<uint64_t>(timeNs)));
  return {};
}

Result<void> ReadOnlyRecords::remove(InodeId dir) {
  auto listed = contains(dir);
  TRY(listed);
  if (*listed) state_.txn.del(keys::readOnly(dir));  // a needless deletion would leave a tombstone
  return {};
}

}  // namespace cairn::mds

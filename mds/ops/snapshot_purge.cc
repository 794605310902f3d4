// One step of freeing what a removed snapshot keeps. A version that an older snapshot sees too goes
// to that one; a chunk that none sees goes to the garbage queue. The leader repeats it until the
// snapshot is gone.
//
// Errors: kNotFound (no such snapshot), kBusy (it is not removed), kInvalid (limit 0).
#include <algorithm>

#include "mds/ops/chunk_map.h"
#include "mds/ops/ops.h"
#include "mds/state/keys.h"

namespace cairn::mds::ops {
namespace {

Result<void> giveUp(OpContext& ctx, const std::string& version, uint64_t number) {
  State& state = ctx.state();
  auto value = state.txn.get(version);
  TRY(value);
  if (!*value)
    return fail(Errc::kCorrupt, "record " + keys::text(version) + " is listed and does not exist");
  const std::string key = keys::versioned(version);
  auto older = state.newestBefore(InodeId(keys::be64(key, 1)), number);
  TRY(older);
  state.txn.del(version);
  uint64_t since = 0;
  switch (key[0]) {
    case keys::kInode: {
      auto inode = decodeInode(key, **value);
      TRY(inode);
      since = inode->since;
      break;
    }
    case keys::kDentry: {
      auto entry = decodeDentry(key, **value);
      TRY(entry);
      since = entry->since;
      break;
    }
    case keys::kXattr: {
      auto xattr = decodeXattr(key, **value);
      TRY(xattr);
      since = xattr->since;
      break;
    }
    default: {
      auto chunk = decodeChunk(key, **value);
      TRY(chunk);
      if (chunk->birth().value < state.snapshots.bound(*older)) break;
      discardChunk(ctx, chunk->id, chunk->pool);
      return {};
    }
  }
  if (*older > since) ctx.keep(key, *older, std::move(**value));
  return {};
}

}  // namespace

Result<void> snapshotPurge(OpContext& ctx, schema::SnapshotPurge::Reader args) {
  const uint64_t number = args.getNumber();
  const auto& all = ctx.state().snapshots.all;
  if (!all.contains(number)) return fail(Errc::kNotFound);
  if (!all.at(number).removed) return fail(Errc::kBusy);
  size_t budget = std::min<size_t>(args.getLimit(), kMaxDiscards);
  if (budget == 0) return fail(Errc::kInvalid);

  Txn& txn = ctx.state().txn;
  const std::string prefix = keys::versionsKept(number);
  std::vector<std::pair<std::string, std::string>> lists;
  size_t found = 0;
  Result<void> failure;
  TRY(txn.scan(prefix, prefix, [&](std::string_view key, std::string_view value) {
    if (found >= budget) return false;
    auto versions = decodeKept(key, value);
    if (!versions) {
      failure = fail(std::move(versions).error());
      return false;
    }
    found += versions->size();
    lists.emplace_back(key, value);
    return true;
  }));
  TRY(failure);
  const bool last = found < budget;
  for (auto& [key, value] : lists) {
    auto versions = decodeKept(key, value);
    TRY(versions);
    while (!versions->empty() && budget > 0) {
      TRY(giveUp(ctx, versions->back(), number));
      versions->pop_back();
      --budget;
    }
    if (versions->empty())
      txn.del(std::move(key));
    else
      txn.put(std::move(key), encodeKept(*versions));
  }
  if (last) ctx.dropSnapshot(number);
  return {};
}

}  // namespace cairn::mds::ops

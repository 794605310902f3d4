// Replaces the terms of a client key, in a new epoch. A new time of expiry makes an expired key
// valid again. If the key's time has come, the command expires it; for that, the leader sends the
// unchanged terms (mds/server/key_expiry.h).
//
// Errors: kNotFound, kStale (another command has changed the terms), kInvalid (a time in the past).
#include <algorithm>

#include "common/cluster/key_terms.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> setKeyTerms(OpContext& ctx, ClientKey& key, KeyTerms terms) {
  const bool newExpiry = terms.expiresNs != key.terms.expiresNs;
  if (!newExpiry && terms.networks == key.terms.networks) return {};
  if (terms.changedNs != key.terms.changedNs)
    return fail(Errc::kStale, "the key " + key.name + " was changed meanwhile; try again");
  ++terms.changedNs;
  if (newExpiry) {
    if (terms.expiresNs != 0 && terms.expiresNs <= ctx.timeNs())
      return fail(
          Errc::kInvalid,
          expiryText(terms) +
              " has passed on the metadata server; choose a later time, or check the clocks");
    // Only here does `changedNs` follow the clock. So it tells how long a life the key was given.
    terms.changedNs = std::max(terms.changedNs, ctx.timeNs());
    key.revokedNs = 0;
  }
  key.terms = std::move(terms);
  return {};
}

Result<void> keySet(OpContext& ctx, schema::KeySet::Reader args) {
  const ClientKey* listed = ctx.cluster().map.keys.find(KeyId{args.getId()});
  if (listed == nullptr || isRevokedForGood(*listed))
    return fail(Errc::kNotFound, "the key is unknown or revoked; see: cairn key ls");
  ClientKey key = *listed;
  TRY(setKeyTerms(ctx, key, KeyTerms::read(args.getTerms())));
  if (key.terms.expiresNs != 0 && key.terms.expiresNs <= ctx.timeNs())
    key.revokedNs = key.terms.expiresNs;
  if (key == *listed) return {};
  ClusterMap& map = ctx.changeCluster().map;
  map.keys.all[key.id] = key;
  ++map.epoch.value;  // no group has reason to change
  return {};
}

}  // namespace cairn::mds::ops

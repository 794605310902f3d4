#include "mds/server/key_expiry.h"

#include <algorithm>

#include "common/cluster/key_terms.h"

namespace cairn::mds {
namespace {

constexpr Duration kKeyInUseFor = 8 * 24h;  // covers a weekly job
constexpr Duration kShortKeyLife =
    7 * 24h - 1h;  // a key for 7d is not short, even if clocks differ
constexpr Duration kWarnBeforeKeyExpiry = 14 * 24h, kWarnAfterKeyExpiry = 24h;
constexpr size_t kKeysWithOwnAlert = 10;

bool isNearExpiry(const ClientKey& key, WallNs now) {
  if (key.terms.expiresNs == 0) return false;
  // `changedNs` stays in the future after a change under a clock that was ahead.
  const WallNs since = key.terms.changedNs <= now ? key.terms.changedNs : key.createdNs;
  const Duration life(key.terms.expiresNs - since), left(key.terms.expiresNs - now);
  if (life < kShortKeyLife) return false;
  return isExpired(key) ? -left < kWarnAfterKeyExpiry
                        : left < std::min(life / 4, kWarnBeforeKeyExpiry);
}

}  // namespace

void KeyExpiry::noteUse(const ClientKey& key) {
  if (key.terms.expiresNs != 0) lastUse_[key.id] = env_.reactor.now();
}

bool KeyExpiry::isDue(const ClientKey& key) const {
  return !key.revoked() && key.terms.expiresNs != 0 &&
         key.terms.expiresNs <= env_.reactor.wallNow();
}

Task<void> KeyExpiry::expireDue() {
  std::erase_if(lastUse_,
                [this](const auto& use) { return env_.reactor.now() - use.second > kKeyInUseFor; });
  std::map<KeyId, KeyTerms> due;
  for (const auto& [id, key] : state_.map().keys.all)
    if (isDue(key)) due[id] = key.terms;
  for (const auto& [id, terms] : due) {
    if (state_.mapLost()) break;  // the OSDs may know of an extension
    Draft draft(kMaxKeyNetworks * 8 + 16);
    auto set = draft.mutation().initKeySet();
    set.setId(id.value);
    terms.write(set.initTerms());
    (void)co_await proposer_.propose(std::move(draft));
  }
}

std::vector<const ClientKey*> KeyExpiry::endangered() const {
  std::vector<const ClientKey*> found;
  for (const auto& [id, time] : lastUse_) {
    const ClientKey* key = state_.map().keys.find(id);
    if (key != nullptr && isNearExpiry(*key, env_.reactor.wallNow())) found.push_back(key);
  }
  std::ranges::sort(found, {},
                    [](const ClientKey* key) { return std::pair(key->terms.expiresNs, key->id); });
  return found;
}

std::vector<HistoryEvent> KeyExpiry::alerts() const {
  std::vector<HistoryEvent> all;
  const auto found = endangered();
  for (const ClientKey* key : found) {
    if (all.size() == kKeysWithOwnAlert) {
      all.push_back({"key-expiring", "",
                     "in all, " + std::to_string(found.size()) +
                         " keys in use expire soon or have expired; see: cairn key ls"});
      break;
    }
    all.push_back(
        {isExpired(*key) ? "key-expired" : "key-expiring", key->name,
         "the key " + key->name +
             (isExpired(*key) ? " was in use, and expired at " : " is in use, and expires at ") +
             expiryText(key->terms) + "; revoke it, or extend it: cairn key set " + key->name +
             " --expires TIME"});
  }
  return all;
}

}  // namespace cairn::mds

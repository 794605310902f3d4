#include "mds/state/record_check.h"

#include "mds/disks/labels.h"
#include "mds/expiry/rules.h"
#include "mds/history/records.h"
#include "mds/quota/owner_table.h"
#include "mds/quota/table.h"
#include "mds/settings/stored.h"
#include "mds/state/dir_settings.h"
#include "mds/state/keys.h"
#include "mds/state/records.h"
#include "mds/tiering/records.h"
#include "mds/trash/table.h"
#include "mds/worm/records.h"

namespace cairn::mds {
namespace {

template <class T>
Result<void> outcome(const Result<T>& decoded) {
  if (decoded) return {};
  return fail(decoded.error());
}

Result<void> checkMap(std::string_view key, std::string_view value) {
  switch (key.size() < 2 ? '\0' : key[1]) {
    case 'h':
      return outcome(decodeMapHeader(key, value));
    case 'f':
      return outcome(decodeFence(key, value));
    case 'k':
      return outcome(decodeClientKey(key, value));
    case 'r':
      return outcome(decodePause(key, value));
    case 'w':
      return outcome(decodeMapLost(key, value));
    case 'i':
      return outcome(decodeForeign(key, value));
    case 'l':
    case 'n':
      return outcome(decodeNumber(key, value));
    case 'd':
      return outcome(decodeDeviceLabels(key, value));
    case 's':
      return outcome(decodeSettings(key, value));
    case 'a':
      return outcome(decodeAway(key, value));
    case 't':
      return outcome(decodeTargets(key, value));
    case 'o':
      return outcome(decodeOsd(key, value));
    case 'p':
      return outcome(decodePool(key, value));
    case 'g':
      return outcome(decodeGroup(key, value));
    default:
      return {};
  }
}

}  // namespace

Result<void> checkRecord(std::string_view key, std::string_view value) {
  switch (key.empty() ? '\0' : key[0]) {
    case keys::kInode:
      return outcome(decodeInode(key, value));
    case keys::kDentry:
      return outcome(decodeDentry(key, value));
    case keys::kChunk:
    case keys::kGarbage:
      return outcome(decodeChunk(key, value));
    case keys::kXattr:
      return outcome(decodeXattr(key, value));
    case keys::kOrphan:
      return outcome(decodeOrphan(key, value));
    case keys::kSession:
      return outcome(decodeSession(key, value));
    case keys::kReply:
      return outcome(decodeReply(key, value));
    case keys::kPoolUse:
      return outcome(decodePoolUse(key, value));
    case keys::kCounters:
      return key == keys::counters() ? outcome(decodeCounters(key, value)) : Result<void>{};
    case keys::kQuota:
      if (key.starts_with(keys::quotas())) return outcome(decodeQuota(key, value));
      if (key.starts_with(keys::ownerQuotas())) return outcome(decodeOwnerQuota(key, value));
      if (key == keys::uncountedInodes()) return outcome(decodeUncounted(key, value));
      return key.starts_with(keys::quotaQueue()) ? outcome(decodeNumber(key, value))
                                                 : Result<void>{};
    case keys::kTrash:
      if (key.starts_with(keys::trashBins())) return outcome(decodeTrashBin(key, value));
      if (key.starts_with(keys::trashEntries())) return outcome(decodeTrashEntry(key, value));
      if (key.starts_with(keys::trashLosses())) return outcome(decodeTrashLoss(key, value));
      return outcome(decodeNumber(key, value));
    case keys::kExpiry:
      if (key.starts_with(keys::expiryRules())) return outcome(decodeExpiryRule(key, value));
      return outcome(decodeNumber(key, value));
    case keys::kWorm:
      if (key.starts_with(keys::wormRules())) return outcome(decodeWormRule(key, value));
      return outcome(decodeNumber(key, value));
    case keys::kReadOnly:
      return outcome(decodeNumber(key, value));
    case keys::kLastSettings:
      return checkLastSettings(key, value);
    case keys::kHistory:
      return outcome(decodeHistoryEvent(key, value));
    case keys::kTiering:
      return checkTierRecord(key, value);
    case keys::kMap:
      return checkMap(key, value);
    default:
      return {};
  }
}

}  // namespace cairn::mds

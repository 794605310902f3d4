// Converts format 3 to 4: chunk records gain the `written` flag, and pools gain targets
// (State::placeOld). The chunks may not fit one batch, and a record does not show its format. So
// each batch stores the last converted key and marks the database as partly converted, which keeps
// both old and new programs from using it as it is.
#include "mds/state/keys.h"
#include "mds/state/machine.h"

namespace cairn::mds {
namespace {

constexpr size_t kRecordsABatch = 4096;

}  // namespace

Result<bool> Machine::upgrade() {
  if (!state_.counters.old) return false;
  std::string done;
  if (auto stored = kv_->get(keys::upgraded()))
    done = std::move(*stored);
  else if (stored.error().code != Errc::kNotFound)
    return fail(std::move(stored).error());
  for (char kind : {keys::kChunk, keys::kGarbage}) {
    const std::string prefix(1, kind);
    if (done < prefix) done = prefix;
    for (size_t n = kRecordsABatch; n == kRecordsABatch;) {
      KvBatch batch;
      auto it = kv_->iterate();
      for (n = 0, it->seek(done + '\0'); n < kRecordsABatch && it->valid(); ++n, it->next()) {
        if (!it->key().starts_with(prefix)) break;
        auto chunk = decodeChunk(it->key(), it->value(), true);
        TRY(chunk);
        batch.put(it->key(), encodeChunk(*chunk));
        done = it->key();
      }
      TRY(it->status());
      if (n == 0) break;
      batch.put(keys::upgraded(), done);
      batch.put(keys::counters(), encodeCounters(state_.counters));
      TRY(kv_->write(batch));
    }
  }
  KvBatch last;
  for (const auto& [id, targets] : state_.cluster.targets)
    last.put(keys::mapTargets(id), encodeTargets(targets));
  last.del(keys::upgraded());
  state_.counters.old = false;
  last.put(keys::counters(), encodeCounters(state_.counters));
  TRY(kv_->write(last, true));
  return true;
}

}  // namespace cairn::mds

#include "osd/service/kept_seals.h"

#include "common/audit/seal.h"

namespace cairn::osd {

std::string withSeal(std::string kept, std::string_view seal) {
  constexpr size_t kBytes = audit::Seal::kBytes, kMostSeals = 256;
  const auto decoded = audit::Seal::decode(seal);
  if (!decoded || kept.ends_with(seal)) return kept;
  if (kept.size() >= kBytes &&
      decoded->previous == audit::sha256(kept.substr(kept.size() - kBytes)))
    kept.resize(kept.size() - kBytes);
  if (kept.size() >= kMostSeals * kBytes) kept.erase(0, kBytes);
  return kept.append(seal);
}

void KeptSeals::offer(std::string seal) {
  if (!seal.empty() && seal != newest_ && scope_.size() == 0) scope_.spawn(keep(std::move(seal)));
}

// After a failure the next heartbeat brings the seal again.
Task<void> KeptSeals::keep(std::string seal) {
  auto kept = store_.note(kSealsNote);
  if (!kept) co_return;
  if (co_await store_.keepNote(kSealsNote, withSeal(std::move(*kept), seal))) newest_ = seal;
}

}  // namespace cairn::osd

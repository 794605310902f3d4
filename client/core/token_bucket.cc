#include "client/core/token_bucket.h"

#include <algorithm>
#include <optional>

namespace cairn::client {

TokenBucket::Credit TokenBucket::burst() const {
  return std::max(kToken, Credit{rate()} * static_cast<uint64_t>(kBurst.count()));
}

void TokenBucket::refill() {
  const TimePoint now = reactor_.now();
  const auto passedNs = static_cast<uint64_t>((now - std::exchange(refilledAt_, now)).count());
  credit_ = std::min(credit_ + Credit{rate()} * passedNs, burst() + savingFor_);
}

void TokenBucket::setRate(uint64_t perSec) {
  refill();
  const bool begins = std::exchange(stats_.perSec, perSec) == 0;
  if (begins) credit_ = burst();
  turns_.wakeAll();  // a request that ends wakes the next one of its file
}

uint64_t TokenBucket::spare() {
  if (rate() == 0) return UINT64_MAX;
  refill();
  return stats_.waiting != 0 ? 0 : static_cast<uint64_t>(credit_ / kToken);
}

Task<Result<void>> TokenBucket::take(uint64_t tokens, InodeId file, std::function<bool()> exempt) {
  if (rate() == 0 || tokens == 0) co_return Result<void>{};
  if (spare() >= tokens) {
    credit_ -= tokens * kToken;
    co_return Result<void>{};
  }
  const TimePoint since = reactor_.now();
  ++stats_.waiting;
  auto outcome = co_await waitInLine(tokens * kToken, files_[file], std::move(exempt));
  if (files_.at(file).empty()) files_.erase(file);
  --stats_.waiting;
  const auto waitedUs = static_cast<uint64_t>((reactor_.now() - since) / 1us);
  ++stats_.delayed;
  stats_.waitedUs += waitedUs;
  stats_.longestUs = std::max(stats_.longestUs, waitedUs);
  co_return outcome;
}

Task<Result<void>> TokenBucket::waitInLine(Credit cost, WaitLine& ofFile,
                                           std::function<bool()> exempt) {
  WaitLine::Place inFile(reactor_, ofFile);
  std::optional<WaitLine::Place> turn;
  Result<void> outcome;
  while (rate() != 0) {
    if (co_await unwanted()) {
      outcome = fail(Errc::kCanceled, "the calling process was killed");
      break;
    }
    if (!turn && inFile.first()) turn.emplace(reactor_, turns_);
    Duration pause = kCheckEvery;
    if (turn && turn->first()) {
      savingFor_ = cost;
      refill();
      if (credit_ >= cost) {
        credit_ -= cost;
        break;
      }
      const Credit missingNs = (cost - credit_ + rate() - 1) / rate();
      if (missingNs < static_cast<uint64_t>(pause.count()))
        pause = Duration(static_cast<int64_t>(missingNs));
    }
    if (exempt()) {
      ++stats_.exempted;
      break;
    }
    co_await (turn ? *turn : inFile).wait(pause);
  }
  if (turn && turn->first()) savingFor_ = 0;
  co_return outcome;
}

}  // namespace cairn::client

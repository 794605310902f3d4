#include "tools/gateway/s3/access/limiter.h"

#include <algorithm>

namespace cairn::s3 {

// Exists while an admitted request runs.
class Limiter::Ticket final : public gateway::BodyPacer {
 public:
  Ticket(Limiter& limiter, Tenant& tenant, gateway::HttpConnection& http)
      : limiter_(limiter), tenant_(tenant), http_(http) {
    ++tenant_.running;
  }
  ~Ticket() override {
    --tenant_.running;
    tenant_.lastEnded = limiter_.reactor_.now();
  }

  // Each request of the tenant gets about ten turns a second, so that no client times out.
  size_t stepBytes(Direction direction) override {
    limiter_.refresh(tenant_);
    const uint64_t rate = tokensFor(direction).rate();
    return rate == 0 ? 0 : std::max(rate / 10 / tenant_.running, 4 * kKiB);
  }

  Task<void> pass(Direction direction, size_t bytes) override {
    return take(tokensFor(direction), bytes);
  }

  Task<void> take(client::TokenBucket& tokens, uint64_t count) {
    const bool waits = tokens.spare() < count;
    const TimePoint since = limiter_.reactor_.now();
    // All requests pass the same InodeId, so the TokenBucket serves them in order of arrival.
    (void)co_await tokens.take(count, InodeId{},
                               [this] { return http_.stopped() || http_.evicted(); });
    if (waits) http_.record().delayed += limiter_.reactor_.now() - since;
  }

 private:
  client::TokenBucket& tokensFor(Direction direction) {
    return direction == kReceive ? tenant_.write : tenant_.read;
  }

  Limiter& limiter_;
  Tenant& tenant_;
  gateway::HttpConnection& http_;
};

void Limiter::refresh(Tenant& tenant) {
  const auto follow = [](client::TokenBucket& tokens, uint64_t rate) {
    if (tokens.rate() != rate) tokens.setRate(rate);
  };
  const auto limits = lookup_(tenant.account);
  if (!limits) return;  // removing a key must not speed up its running transfers
  follow(tenant.requests, limits->rates.requestsPerSec);
  follow(tenant.read, limits->rates.readBytesPerSec);
  follow(tenant.write, limits->rates.writeBytesPerSec);
  tenant.mostRunning = limits->concurrency;
}

// After an idle second, a tenant has as many tokens as a new one.
void Limiter::forgetIdleTenants() {
  const TimePoint now = reactor_.now();
  if (now - forgotAt_ < 1s) return;
  forgotAt_ = now;
  std::erase_if(tenants_, [now](const auto& entry) {
    return entry.second.running == 0 && now - entry.second.lastEnded >= 1s;
  });
}

Task<Outcome<void>> Limiter::admit(gateway::HttpConnection& http, const Account& sender,
                                   const std::string& bucket) {
  forgetIdleTenants();
  const std::string part = sender.anonymous() ? bucket.substr(0, kMaxNameBytes) : sender.user;
  Tenant& tenant = tenants_.try_emplace({sender.name, part}, reactor_, sender.name).first->second;
  refresh(tenant);
  const auto slowDown = [&](uint64_t limit, const char* unit) {
    http.record().overLimit = true;
    return refuse(kSlowDown,
                  (sender.anonymous() ? "unsigned clients of this bucket" : sender.name) +
                      " may send only " + std::to_string(limit) + unit +
                      "; try again with fewer at once");
  };
  if (tenant.mostRunning != 0 && tenant.running >= tenant.mostRunning)
    co_return slowDown(tenant.mostRunning, " requests at a time (concurrency_limit)");
  const uint64_t perSec = tenant.requests.rate();
  if (perSec != 0 && tenant.requests.stats().waiting >= perSec)
    co_return slowDown(perSec, " requests a second (request_limit)");
  auto ticket = std::make_unique<Ticket>(*this, tenant, http);
  co_await ticket->take(tenant.requests, 1);
  http.pace(std::move(ticket));
  co_return Outcome<void>{};
}

}  // namespace cairn::s3

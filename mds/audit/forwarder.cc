#include "mds/audit/forwarder.h"

#include <charconv>

#include "common/kv/kv.h"
#include "common/logging/log.h"

namespace cairn::mds {
namespace {
constexpr Duration kForwardInterval = 1s;
// Syslog acknowledges nothing. A record counts as arrived if the connection stands so much later.
// Linux gives up on unacknowledged bytes after about 15.5 minutes (tcp_retries2 in tcp(7)).
constexpr Duration kArrivesWithin = 17min;
// Bytes of this age may have crossed the close of a server.
constexpr Duration kCrossesClose = 30s;
}  // namespace

AuditForwarder::AuditForwarder(Env& env, const audit::Destination& to, std::string positionFile,
                               Search search)
    : env_(env),
      sink_(env, to),
      acknowledges_(!to.syslog),
      positionFile_(std::move(positionFile)),
      search_(std::move(search)),
      stopped_(env.reactor) {}

void AuditForwarder::stop() {
  stopped_.set();
  sink_.stop();
}

Task<void> AuditForwarder::run(uint64_t last) {
  std::string text;  // without a position the whole trail is sent
  co_await offloaded(env_.reactor, [&] {
    text = audit::readPart(env_.kv.secretFiles(), positionFile_, 0, 32).value_or("");
  });
  std::from_chars(text.data(), text.data() + text.size(), arrived_);
  sent_ = arrived_ = std::min(arrived_, last);
  while (!stopped_.isSet()) {
    const auto done = co_await step();
    if (!done) {
      sent_ = arrived_;
      underWay_.clear();
    }
    if (!done && problem_.empty() && !stopped_.isSet())
      env_.log.warning("audit records are not forwarded", {{"reason", done.error().text()}});
    problem_ = done ? "" : done.error().text();
    if (!done || *done) co_await stopped_.waitFor(kForwardInterval);
  }
}

Task<Result<bool>> AuditForwarder::step() {
  AuditSearch search{.oldestFirst = true, .next = sent_ + 1};
  auto ended = co_await search_(search);
  CO_TRY(ended);
  if (search.unread) co_return fail(*search.unread);
  const uint64_t lost = search.next - 1 - sent_ - (UINT32_MAX - search.limit);
  auto sent = co_await sink_.send(std::move(search.found));
  if (sink_.closedInOrder()) CO_TRY(co_await confirm(kCrossesClose));
  CO_TRY(sent);
  if (lost != 0)
    env_.log.warning("audit records expired or were damaged before they were forwarded",
                     {{"records", lost}, {"after", sent_}});
  sent_ = search.next - 1;
  underWay_.emplace_back(env_.reactor.now(), sent_);
  const Duration age = acknowledges_ ? 0s : kArrivesWithin;
  CO_TRY(co_await confirm(age));
  co_return ended;
}

Task<Result<void>> AuditForwarder::confirm(Duration age) {
  uint64_t number = arrived_;
  for (; !underWay_.empty() && env_.reactor.now() - underWay_.front().first >= age;
       underWay_.pop_front())
    number = underWay_.front().second;
  Result<void> stored;
  if (std::exchange(arrived_, number) != number)
    co_await offloaded(env_.reactor, [&] {
      stored =
          audit::replaceFile(env_.kv.secretFiles(), positionFile_, std::to_string(number) + "\n");
    });
  co_return stored;
}

}  // namespace cairn::mds

// Reads from a member that is nearer than the primary. osd/README.md, "Near reads", explains why
// the result is the same.
#include <algorithm>

#include "client/core/chunk_io.h"
#include "client/core/decode.h"
#include "common/crc/crc32c.h"

namespace cairn::client {

namespace {

// Short, because the primary can send the data instead.
constexpr Duration kNearTimeout = 1s;

Result<bool> isReferral(const InMessage& reply) {
  return reply.body<schema::OsdReply>().isReferral();
}

// Does not verify the payload; ChunkIo::read() does that for every reply.
bool matchesReferral(const InMessage& copy, const InMessage& referral) {
  const auto body = copy.body<schema::OsdReply>();
  if (!body.isRead()) return false;
  const auto got = body.getRead();
  const auto wanted = referral.body<schema::OsdReply>().getReferral();
  if (got.getVersion() != wanted.getVersion()) return false;
  if (!got.getHole()) return std::ranges::equal(got.getCrcs(), wanted.getCrcs());
  // A recovered member has holes where the primary stores zeros.
  const std::vector zeros(wanted.getCrcs().size() / sizeof(uint32_t), crc32cZeroBlock());
  return std::ranges::equal(crcBytes(zeros), wanted.getCrcs());
}

}  // namespace

Task<Result<InMessage>> ChunkIo::attemptNear(const ClusterMap& map, ChunkAddr at, const Fill& fill,
                                             const OsdEntry& near, Duration timeout) {
  const SessionId began = session();
  const std::vector<Buffer> noPayload;
  const Fill propose = [&](schema::OsdRequest::Builder request) {
    fill(request);
    request.getRead().setNear(near.id.value);
  };
  auto first = co_await attempt(map, at, propose, noPayload, timeout);
  if (!first || !decode(*first, isReferral).value_or(false)) co_return first;
  if (session_ != began) co_return fail(Errc::kSessionExpired, "the session ended during a read");

  // Only now may the member be asked. An earlier reply could contain a write that was then undone.
  auto copy = co_await readCopy(map, at, fill, near, std::min(timeout, kNearTimeout));
  const auto matches = [&](const InMessage& m) -> Result<bool> {
    return matchesReferral(m, *first);
  };
  if (copy && decode(*copy, matches).value_or(false)) co_return copy;
  if (session_ != began) co_return fail(Errc::kSessionExpired, "the session ended during a read");
  if (!copy) near_.failed(near, copy.error());
  // The primary may be down by now. ask() starts over at once.
  if (maps_.map().get() != &map) co_return fail(Errc::kUnavailable, "the map has changed");

  const Fill fallBack = [&](schema::OsdRequest::Builder request) {
    fill(request);
    request.getRead().setNearFailed(true);
    request.getRead().setNearDamaged(!copy && copy.error().code == Errc::kCorrupt);
  };
  co_return co_await attempt(map, at, fallBack, noPayload, timeout);
}

// A timeout leaves the connection open: a late read does no harm, and writes may be in flight.
Task<Result<InMessage>> ChunkIo::readCopy(const ClusterMap& map, ChunkAddr at, const Fill& fill,
                                          const OsdEntry& member, Duration timeout) {
  // The referral may have taken long, and an old address would replace the current connection.
  const OsdEntry* current = maps_.map()->osd(member.id);
  if (current == nullptr || !current->up) co_return fail(Errc::kStaleEpoch, "the member is down");
  auto link = links_.to(*current);
  CO_TRY(link);
  const PgIndex pg = map.pool(at.pool)->pgOf(at.chunk);
  OutMessage message = requestFor(at, pg, (*map.group(at.pool, pg))->epoch);
  auto request = message.body<schema::OsdRequest>();
  fill(request);
  request.adoptReadCopy(request.disownRead());
  co_return co_await (*link)->call(std::move(message), timeout);
}

}  // namespace cairn::client

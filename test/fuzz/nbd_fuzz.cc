// A hostile NBD client: whatever it sends, the negotiation goes on, begins the transmission or
// ends. If TLS is required, the transmission begins only inside TLS. The same bytes also serve as a
// file of pre-shared keys.
#include "common/base/assert.h"
#include "tools/nbd/credentials.h"
#include "tools/nbd/handshake.h"

using namespace cairn;
using nbd::Handshake;

namespace {

Handshake::State feed(Handshake handshake, Bytes& rest) {
  while (handshake.state() == Handshake::State::kNegotiating) {
    const size_t wants = handshake.wants();
    CAIRN_ASSERT(wants > 0 && wants <= 64 * kKiB, "options have a limit");
    if (wants > rest.size()) break;
    (void)handshake.take(rest.first(wants));
    rest = rest.subspan(wants);
  }
  return handshake.state();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const nbd::Export what{"vm1", 1 << 20, false};
  Bytes rest(data, size);
  CAIRN_ASSERT(feed(Handshake(what), rest) != Handshake::State::kStartingTls, "TLS is not offered");

  rest = {data, size};
  const auto plain = feed(Handshake::beforeTls(), rest);
  CAIRN_ASSERT(plain != Handshake::State::kServing, "nothing is served in plain text");
  if (plain == Handshake::State::kStartingTls)
    CAIRN_ASSERT(feed(Handshake::insideTls(what, size % 2 == 0), rest) != plain, "TLS starts once");

  if (const auto keys = nbd::parseKeys({reinterpret_cast<const char*>(data), size}))
    for (const auto& [user, key] : *keys)
      CAIRN_ASSERT(!user.empty() && key.size() >= 16, "a key has a user, and is not short");
  return 0;
}

#include "client/core/passes.h"

#include <capnp/message.h>

#include <doctest/doctest.h>

#include "common/wire/message.h"

using namespace cairn;

TEST_CASE("passes: old ones are forgotten unless their files are in use") {
  client::Passes passes([](InodeId ino) { return ino.value == 2; });
  const auto sent = [&](uint64_t ino) {
    OutMessage message;
    auto request = message.body<schema::MdsRequest>();
    request.setGetattr(ino);
    passes.addTo(request);
    return request.getPass();
  };
  constexpr uint64_t kLast = 2 * client::Passes::kRecent, kOldestRecent = kLast / 2 + 1;
  for (uint64_t ino = 1; ino <= kLast; ++ino) passes.learn(InodeId{ino}, ~ino);
  CHECK(sent(1) == 0);
  for (uint64_t ino : {uint64_t{2}, kOldestRecent, kLast}) CHECK(sent(ino) == ~ino);
}

TEST_CASE("passes: a successor keeps all, although it knows no file in use yet") {
  client::Passes before([](InodeId) { return true; }), after([](InodeId) { return false; });
  constexpr uint64_t kLast = 3 * client::Passes::kRecent;
  for (uint64_t ino = 1; ino <= kLast; ++ino) before.learn(InodeId{ino}, ~ino);
  capnp::MallocMessageBuilder message;
  const auto saved = message.initRoot<schema::Handover::Session>();
  before.save(saved);
  after.restore(saved.asReader());
  after.save(saved);
  CHECK(saved.asReader().getPasses().size() == kLast);
}

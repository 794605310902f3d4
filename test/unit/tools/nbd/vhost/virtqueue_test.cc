#include "tools/nbd/vhost/virtqueue.h"

#include <doctest/doctest.h>
#include <sys/mman.h>

#include <cstring>
#include <set>

#include "common/base/owned_fd.h"

namespace cairn::nbd::vhost {
namespace {

SharedFile zeroedFile(size_t size) {
  const OwnedFd file(::memfd_create("test", 0));
  REQUIRE(::ftruncate(file.fd, static_cast<off_t>(size)) == 0);
  return SharedFile::map(file.fd, 0, size).value();
}

// A guest with two adjacent regions of a page each, and a queue of 8 entries.
struct SmallGuest {
  static constexpr uint64_t kAvailable = 256, kUsed = 512, kSecondPage = 4096;

  explicit SmallGuest(uint16_t firstIndex = 0) : offered(firstIndex) {
    memory.setRegions({{0, 0, zeroedFile(4096)}, {kSecondPage, 1 << 20, zeroedFile(4096)}});
    at(kAvailable + 2) = at(kUsed + 2) = firstIndex;
  }
  uint16_t& at(uint64_t address) {
    return *reinterpret_cast<uint16_t*>(memory.find(address, 2, 2));
  }
  void offer(uint16_t head) {
    at(kAvailable + 4 + 2 * (offered % 8)) = head;
    at(kAvailable + 2) = ++offered;
  }
  Virtqueue start(bool eventIndex = true) {
    return Virtqueue::start(memory, {8, 0, kAvailable, kUsed, eventIndex}, record).value();
  }

  GuestMemory memory;
  std::vector<uint32_t> record = std::vector<uint32_t>(8);
  uint16_t offered;
};

using Heads = std::multiset<uint16_t>;

Heads takeAllHeads(Virtqueue& queue) {
  Heads heads;
  while (const auto chain = queue.takeAgain().value()) heads.insert(chain->head);
  while (const auto chain = queue.takeNew().value()) heads.insert(chain->head);
  return heads;
}

}  // namespace

TEST_CASE("a successor takes exactly the unfinished requests, wherever finish() was cut off") {
  for (const uint16_t first : {0, 65534, 65535}) {
    SmallGuest guest(first);
    Virtqueue queue = guest.start();
    for (const uint16_t head : {0, 5, 2}) guest.offer(head);
    REQUIRE(takeAllHeads(queue) == Heads{0, 2, 5});
    REQUIRE(queue.finish(2, 1));
    guest.offer(7);

    const uint16_t place = guest.at(SmallGuest::kUsed + 2);
    guest.record[5] = 1U << 16 | place;
    Virtqueue beforeIndex = guest.start();
    CHECK(takeAllHeads(beforeIndex) == Heads{0, 5, 7});

    REQUIRE(beforeIndex.finish(5, 1));
    guest.record[5] = 1U << 16 | place;
    guest.offer(5);  // the guest has seen it finish, and uses the head again
    Virtqueue afterIndex = guest.start();
    CHECK(takeAllHeads(afterIndex) == Heads{0, 5, 7});
    CHECK(afterIndex.nextAvailable() == guest.offered);
  }
}

TEST_CASE("the guest is interrupted only when the used index passes its event index") {
  SmallGuest guest(65535);
  Virtqueue queue = guest.start();
  for (const uint16_t head : {0, 1, 2, 3}) guest.offer(head);
  takeAllHeads(queue);
  CHECK(guest.at(SmallGuest::kUsed + 4 + 8 * 8) == guest.offered);
  guest.at(SmallGuest::kAvailable + 4 + 2 * 8) = 0;
  REQUIRE(queue.finish(0, 1));
  CHECK(!queue.wantsInterrupt());
  REQUIRE((queue.finish(1, 1) && queue.finish(2, 1)));
  CHECK(queue.wantsInterrupt());
  REQUIRE(queue.finish(3, 1));
  CHECK(!queue.wantsInterrupt());
}

TEST_CASE("a guest that breaks the rules of its queue gets an error") {
  SmallGuest guest;
  Virtqueue queue = guest.start(false);
  guest.offer(3);
  REQUIRE(queue.takeNew());
  SUBCASE("a head that is running") {
    guest.offer(3);
  }
  SUBCASE("a head beyond the table") {
    guest.offer(8);
  }
  SUBCASE("more requests than entries") {
    guest.at(SmallGuest::kAvailable + 2) = 10;
  }
  CHECK(!queue.takeNew());
}

TEST_CASE("a buffer may cross regions, and the dirty log gets each page that is written") {
  SmallGuest guest;
  const SharedFile log = zeroedFile(16);
  guest.memory.setLog(log);
  const std::vector<Segment> segments{{1000, 1}, {SmallGuest::kSecondPage - 1, 3}};
  const std::vector<uint8_t> bytes{1, 2, 3};
  REQUIRE(guest.memory.write(segments, 1, bytes));
  CHECK(log.bytes()[0] == 0);
  guest.memory.setLogging(true);
  REQUIRE(guest.memory.write(segments, 1, bytes));
  CHECK(log.bytes()[0] == 0b11);
  std::vector<uint8_t> back(4);
  REQUIRE(guest.memory.read(segments, 0, back));
  CHECK(back == std::vector<uint8_t>{0, 1, 2, 3});
  guest.memory.changed(14 * 4096 + 1, 11 * 4096);
  CHECK(std::vector(log.bytes().begin(), log.bytes().begin() + 5) ==
        std::vector<uint8_t>{0b11, 0xc0, 0xff, 0b11, 0});
  CHECK(!guest.memory.write(segments, 2, bytes));
  CHECK(!guest.memory.write(std::vector<Segment>{{8191, 3}}, 0, bytes));
}

}  // namespace cairn::nbd::vhost

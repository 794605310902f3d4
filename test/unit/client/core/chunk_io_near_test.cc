#include <fcntl.h>

#include <doctest/doctest.h>

#include "common/crc/crc32c.h"
#include "test/unit/client/core/fake_cluster.h"

using namespace cairn;
using namespace cairn::client;
using namespace cairn::client::test;

namespace {

// All blocks that end in their own CRC32C have the same checksum.
std::string selfCheckedBlock(uint64_t seed) {
  std::string block = pattern(kBlockSize - 4, seed);
  const uint32_t crc = crc32c({reinterpret_cast<const uint8_t*>(block.data()), block.size()});
  return block.append(reinterpret_cast<const char*>(&crc), 4);
}

// osd.N is on the host hN. osd.1 leads all groups and is in the rack "far"; the others are "here".
struct NearCluster : FakeCluster {
  explicit NearCluster(std::string_view location) : FakeCluster(1, {}, false) {
    for (auto& [id, entry] : mds.map.osds) {
      entry.host = "h" + std::to_string(id.value);
      entry.rack = id.value == 1 ? "far" : "here";
    }
    for (auto& group : mds.map.pools[kPool].pgs) group.osds = {OsdId{1}, OsdId{2}, OsdId{3}};
    options.readNear = parseLocation(location, "h3").value();
    remount();
    file = create("f", O_RDWR | O_DIRECT);
    REQUIRE(write(file, 0, selfCheckedBlock(1)));
  }
  // Reads and checks the file. Returns the OSD that sent data last.
  uint32_t source() {
    CHECK(read(file, 0, kBlockSize) == selfCheckedBlock(1));
    return storage.lastSender.value;
  }
  std::shared_ptr<Handle> file;
};

}  // namespace

TEST_CASE("near reads: the own host comes first, then the rack, then the primary") {
  const std::map<std::string, uint32_t> sources{{"off", 1},       {"auto", 3},     {"host:h2", 2},
                                                {"rack:here", 2}, {"rack:far", 1}, {"host:x", 1}};
  for (const auto& [location, osd] : sources) {
    NearCluster c(location);
    CHECK(c.source() == osd);
    CHECK(c.world.logText().contains("matches no OSD") == (location == "host:x"));
  }
  for (const char* wrong : {"", "h1", "host:", "rack", "zone:a"})
    CHECK_FALSE(parseLocation(wrong, "h1"));
}

TEST_CASE("near reads: a copy that differs from the referral is not used") {
  NearCluster c("auto");
  SUBCASE("a later write with the same checksum, which may still be undone") {
    c.osd(3).ownCopy = selfCheckedBlock(2);
    ++c.osd(3).version;
  }
  SUBCASE("other data under the same version") {
    c.osd(3).ownCopy = pattern(kBlockSize, 2);
  }
  SUBCASE("a hole") {
    c.osd(3).ownCopy = "";
  }
  SUBCASE("damage in transit") {
    c.osd(3).damageReads = 100;
  }
  CHECK(c.source() == 1);
}

TEST_CASE("near reads: a failing OSD delays one read, and is used again later") {
  NearCluster c("auto");
  SUBCASE("it hangs") {
    c.osd(3).delay = [] { return Duration(20s); };
  }
  SUBCASE("it is of an older release") {
    c.osd(3).refuse = [](schema::OsdRequest::Reader) { return Errc::kNotSupported; };
  }
  const TimePoint began = c.env.reactor.now();
  CHECK(c.source() == 1);
  for (int i = 0; i < 3; ++i) CHECK(c.source() == 2);
  CHECK(c.env.reactor.now() - began < 1100ms);
  c.osd(3).delay = nullptr;
  c.osd(3).refuse = nullptr;
  c.world.run(30s);
  CHECK(c.source() == 3);
}

// Which writes a store compresses, what they cost, and what damage does to them.
#include <doctest/doctest.h>

#include "osd/store/blob.h"
#include "test/unit/osd/store/store_harness.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

constexpr uint64_t kText = kCompressible + 1;
constexpr uint64_t kTextPlaces = 4;  // of a blob of 16 compressible blocks

struct CompressingHost : StoreHost {
  explicit CompressingHost(uint64_t sizeBytes = 64 * kMiB) : StoreHost(1) {
    options.sizeBytes = sizeBytes;
    packing.method = Compression::kZstd;
    createAndOpen();
  }
  [[nodiscard]] uint64_t used() const { return store->space().usedBytes / kBlockSize; }
  [[nodiscard]] uint64_t offsetOfBlob(uint64_t chunk, uint32_t block) const {
    const PlacedRun run = store->places(ChunkId(chunk), block, 1)->at(0);
    REQUIRE(run.compressed);
    return kHeadBytes + Blob::of(run.place).start * kBlockSize;
  }
  std::vector<uint8_t> bytesAt(uint64_t offset, size_t blocks) {
    std::vector<uint8_t> bytes(blocks * kBlockSize);
    blockFile()->read(offset, bytes);
    return bytes;
  }
  uint8_t incompatFlags(uint64_t copy) { return bytesAt(copy * kBlockSize, 1)[24]; }
};

}  // namespace

TEST_CASE("compression: both methods save space, and their data stays readable without them") {
  CompressingHost host;
  CHECK(host.write(1, 0, kText, 64, 1) == Errc::kOk);
  host.packing.method = Compression::kLz4;
  CHECK(host.write(1, 64, kText + 64, 64, 2) == Errc::kOk);
  host.packing = {};
  CHECK(host.write(1, 128, kText + 128, 16, 3) == Errc::kOk);
  checkClean(host);
  CHECK(host.used() == 8 * kTextPlaces + 16);
  CHECK(host.store->compressed().at(kGroup.pool) ==
        CompressedSize{128 * kBlockSize, 8 * kTextPlaces * kBlockSize});
  CHECK(host.tags(1, 5, 130) == range(kText + 5, 130));
  CHECK(host.tags(1, 77, 1)[0] == kText + 77);
}

TEST_CASE("compression: random data, small writes and reserved space stay uncompressed") {
  CompressingHost host;
  CHECK(host.write(1, 0, 1000, 64, 1) == Errc::kOk);
  CHECK(host.write(2, 0, kText, 3, 2) == Errc::kOk);
  CHECK(host.allocate(3, 0, 32, 3) == Errc::kOk);
  CHECK(host.write(3, 0, kText, 32, 4) == Errc::kOk);
  CHECK(host.write(3, 0, kText, 32, 5) == Errc::kOk);
  CHECK(host.used() == 64 + 3 + 32);
  CHECK(host.incompatFlags(0) == 0);  // so older releases still open the store
}

TEST_CASE("compression: a blob is freed with the last reference to its last block") {
  CompressingHost host;
  CHECK(host.write(1, 0, kText, 16, 1) == Errc::kOk);
  CHECK(host.clone(1, 14, 2, 63, 2, 2) == Errc::kOk);
  CHECK(host.store->ownBlocks(ChunkId(1)) == 14u);
  CHECK(host.write(1, 3, 7, 1, 3) == Errc::kOk);
  CHECK(host.used() == kTextPlaces + 1);
  CHECK(host.remove({1}, 4) == Errc::kOk);
  checkClean(host);
  CHECK(host.zero(2, 63, 1, 5) == Errc::kOk);
  CHECK(host.used() == kTextPlaces);
  CHECK(host.tags(2, 64, 1)[0] == kText + 15);
  CHECK(host.zero(2, 64, 1, 6) == Errc::kOk);
  CHECK(host.used() == 0);
  CHECK(host.store->compressed().empty());
}

TEST_CASE("compression: a damaged or misplaced blob is never served, and new writes heal it") {
  CompressingHost host;
  CHECK(host.write(1, 0, kText, 64, 1) == Errc::kOk);
  host.blockFile()->flipBit(host.offsetOfBlob(1, 16) + 5000, 2);
  host.blockFile()->write(host.offsetOfBlob(1, 48),
                          host.bytesAt(host.offsetOfBlob(1, 0), kTextPlaces), true);
  for (uint32_t block : {16u, 31u, 48u})
    CHECK(host.read(1, block, 1).error().code == Errc::kCorrupt);
  CHECK(host.read(1, 0, 64).error().message.contains("block 16 of chunk 1"));
  CHECK(host.store->damage().badBlocks == 2);
  CHECK(host.tags(1, 32, 16) == range(kText + 32, 16));
  for (uint32_t block = 16; block < 32; ++block)
    CHECK(host.write(1, block, kText + block, 1, 2) == Errc::kOk);
  CHECK(host.tags(1, 0, 48) == range(kText, 48));
  host.stop();
  CHECK(host.check().badBlocks == 16);
}

TEST_CASE("compression: if no free run can hold a blob, the data is stored uncompressed") {
  StoreHost host(1);
  host.options.sizeBytes = 6 * kMiB;  // 256 places
  host.options.reserveBytes = 0;
  host.createAndOpen();
  CHECK(host.write(1, 0, 1000, 256, 1) == Errc::kOk);
  CHECK(host.zero(1, 0, kTextPlaces, 2) == Errc::kOk);  // room for the first blob only
  for (uint32_t block = 100; block < 156; block += 2) CHECK(host.zero(1, block, 1, 3) == Errc::kOk);
  host.packing.method = Compression::kLz4;
  CHECK(host.write(2, 0, kText, 32, 4) == Errc::kOk);
  CHECK(host.store->space().usedBytes == 256 * kBlockSize);
  CHECK(host.tags(2, 0, 32) == range(kText, 32));
  checkClean(host);
}

TEST_CASE("compression: an overwrite that does not fit changes nothing") {
  CompressingHost host(6 * kMiB);
  CHECK(host.write(1, 0, kText, 800, 1) == Errc::kOk);
  CHECK(host.write(1, 0, 1000, 100, 2) == Errc::kNoSpace);
  CHECK(host.tags(1, 0, 100) == range(kText, 100));
  CHECK(host.write(1, 0, kText + 900, 160, 3) == Errc::kOk);  // from the reserve
  CHECK(host.used() == 50 * kTextPlaces);
}

TEST_CASE("compression: a store opens after a crash between the flags of its two superblocks") {
  for (uint64_t copy : {0u, 1u}) {
    CompressingHost host;
    const std::vector<uint8_t> before = host.bytesAt(0, 1);
    CHECK(host.write(1, 0, kText, 16, 1) == Errc::kOk);
    CHECK(host.incompatFlags(copy) == 2);
    host.blockFile()->write(copy * kBlockSize, before, true);
    checkClean(host);
    CHECK(host.incompatFlags(copy) == 2);
  }
}

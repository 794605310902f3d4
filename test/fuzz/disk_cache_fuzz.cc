// Any bytes as the entries of a summary. The header is added: a fuzzer cannot guess the checksum.
#include <xxhash.h>

#include "client/disk_cache/summary.h"
#include "common/base/assert.h"
#include "common/base/codec.h"

using namespace cairn::client::disk_cache;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  (void)decodeSummary({data, size}, 0);
  std::string stored =
      "CairnDC1" + cairn::codec::Encoder().fixed64(size).fixed64(XXH3_64bits(data, size)).take();
  stored.append(reinterpret_cast<const char*>(data), size);
  for (const auto& [key, entry] :
       decodeSummary({reinterpret_cast<const uint8_t*>(stored.data()), stored.size()}, 0)) {
    CAIRN_ASSERT(entry.offset >= kSummaryBytes && entry.offset + entry.length <= kSegmentBytes,
                 "a piece lies in its segment");
    CAIRN_ASSERT(entry.checksums.size() * kUnitBytes >= entry.length, "all bytes have a checksum");
  }
  return 0;
}

// Every parser of time series views, behind the checksums. The first byte chooses the parser.
#include <snappy.h>

#include "client/views/timeseries/query.h"
#include "client/views/timeseries/value_codec.h"
#include "tools/gateway/remote_read.h"
#include "tools/gateway/remote_write.h"

namespace {

using namespace cairn::client::views;
using namespace cairn::client::views::timeseries;

void fuzzTexts(std::string_view bytes) {
  Batch batch;
  Refusals refusals;
  parseText(bytes, kMinTimeMs, batch, refusals);
  describeRefused(refusals, 0);
  (void)parseQuery(bytes);
  (void)parseSettings(bytes);
}

void fuzzRequests(std::string_view bytes) {
  std::string body;
  snappy::Compress(bytes.data(), bytes.size(), &body);
  (void)cairn::gateway::readReadRequest(body);
  Batch batch;
  (void)cairn::gateway::readWriteRequest(body, batch);
  for (const auto& sample : batch.samples())
    CAIRN_ASSERT(batch.name(sample).value_or("").size() <= sample.keySize,
                 "a name exceeds its key");
}

void fuzzFiles(std::string_view bytes) {
  Segment segment;
  for (uint32_t kind = 1; kind <= 5; ++kind) RecordReader().apply({kind, 0, bytes}, segment);
  Points points;
  Segment::Scan(segment).read(0, points);
  (void)ChunkPageReader(bytes).read(0, points);
  (void)storage::Page::parse(std::string(bytes));
  (void)Catalog::fromManifest({1, 1, {1, 2}, std::string(bytes)});
}

void fuzzCodecs(std::string_view bytes) {
  std::vector<uint64_t> values(40), back(values.size());
  Decoder any(bytes);
  readValues(any, values);
  std::string encoded;
  putValues(encoded, values);
  Decoder in(encoded);
  readValues(in, back);
  CAIRN_ASSERT(in.good() && back == values, "a codec loses bits");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  constexpr std::array kTargets = {fuzzTexts, fuzzRequests, fuzzFiles, fuzzCodecs};
  if (size != 0)
    kTargets[data[0] % kTargets.size()]({reinterpret_cast<const char*>(data) + 1, size - 1});
  return 0;
}

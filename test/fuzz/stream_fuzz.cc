// Decodes arbitrary bytes as a snapshot stream and as a token. Also decodes them as a single step,
// because a fuzzer cannot guess a stream's checksums.
#include "common/base/assert.h"
#include "common/base/text.h"
#include "tools/cairn/transfer/resume_point.h"

using namespace cairn::tools::transfer;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  (void)ResumePoint::parse(cairn::toHex(bytes));
  const auto step = decodeStep(bytes);
  if (step) {
    CAIRN_ASSERT(decodeStep(encodeStep(*step)).value() == *step, "a step survives its encoding");
    CAIRN_ASSERT(step->kind == Step::kXattr || (step->name != ".." && !step->name.contains('/')),
                 "a name stays in its directory");
  }
  for (const bool withFlags : {false, true}) {
    StreamEncoder encoder(withFlags);
    StreamDecoder decoder;
    decoder.feed(encoder.add({.kind = Step::kSnapshot, .name = "a"}));
    if (step) decoder.feed(encoder.add(*step));
    decoder.feed(bytes);
    while (const auto next = decoder.next().value_or(std::nullopt))
      CAIRN_ASSERT(withFlags || !next->declaresFlags(), "only version 2 declares flags");
  }
  return 0;
}

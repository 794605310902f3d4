// Any bytes as a snapshot stream, and as one step: a fuzzer cannot guess the checksums.
#include "common/base/assert.h"
#include "tools/cairn/transfer/stream.h"

using namespace cairn::tools::transfer;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (auto step = decodeStep(bytes)) {
    CAIRN_ASSERT(decodeStep(encodeStep(*step)).value() == *step, "a step survives its encoding");
    CAIRN_ASSERT(step->kind == Step::kXattr || (step->name != ".." && !step->name.contains('/')),
                 "a name stays in its directory");
  }
  StreamDecoder decoder;
  decoder.feed(StreamEncoder().add({.kind = Step::kSnapshot, .name = "a"}));
  decoder.feed(bytes);
  while (decoder.next().value_or(std::nullopt)) continue;
  return 0;
}

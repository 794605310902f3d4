// Any bytes as a manifest, and as a proof.
#include <sstream>

#include "common/base/assert.h"
#include "tools/cairn/proof/formats.h"

using namespace cairn::tools::proof;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  std::istringstream manifest("cairn-manifest 1 root " + std::string(64, '0') + bytes);
  (void)readManifest(manifest);
  for (const char* start : {"", "cairn-proof 1 "}) {
    std::istringstream text(start + bytes);
    const auto proof = readProof(text);
    if (!proof) continue;
    std::istringstream again(textOf(*proof));
    CAIRN_ASSERT(readProof(again).value() == *proof, "a proof survives its encoding");
    CAIRN_ASSERT(!holds(*proof, Digest{1}), "no proof leads to an invented root");
  }
  return 0;
}

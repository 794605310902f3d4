// Two JSON texts with a zero byte between them. The first is the schema, the settings and a merge
// patch for the second. The input is also a stream of Redis requests, and a key.
#include "client/views/documents/json_text.h"
#include "client/views/documents/rules.h"
#include "client/views/kv/names.h"
#include "common/base/assert.h"
#include "tools/gateway/resp.h"

using namespace cairn::client::views;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  for (auto rest = input; cairn::gateway::takeRedisRequest(rest, 256).value_or(std::nullopt);)
    continue;
  CAIRN_ASSERT(input.empty() || kv::keyOf(kv::fileNameOf(input)) == input,
               "a key survives as a name");

  const auto first = input.substr(0, input.find('\0')), second = input.substr(input.find('\0') + 1);
  documents::Rules rules;
  for (const char* name : {documents::kSchemaName, documents::kSettingsName})
    (void)rules.load(name, first);
  if (!rules.examine(second)) return 0;
  const auto document = documents::Json::parse(second), patch = documents::Json::parse(first);
  const auto line = documents::Json::parse(documents::asOneLine(second));
  CAIRN_ASSERT(line && canonical(line->root()) == canonical(document->root()),
               "one line holds the same document");
  if (patch)
    CAIRN_ASSERT(documents::Json::parse(mergePatch(document->root(), patch->root())),
                 "a patched document is JSON");
  return 0;
}

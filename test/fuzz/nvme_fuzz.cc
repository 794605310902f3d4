// A hostile NVMe host: whatever it sends, each command gets an answer, and none reaches past the
// disk or passes the authentication. The same bytes also serve as keys, and as an identity.
#include "common/sim/sim_node.h"
#include "common/sim/sim_world.h"
#include "test/unit/common/wire/byte_stream.h"
#include "tools/nbd/nvme/authentication.h"
#include "tools/nbd/nvme/block_command.h"
#include "tools/nbd/nvme/controller.h"
#include "tools/nbd/nvme/link.h"
#include "tools/nbd/nvme/tls_keys.h"

using namespace cairn;
using namespace cairn::nbd::nvme;

namespace {

Task<bool> serve(Env& env, Stream& stream) {
  const Namespace disk{{"vm1", {}}, false, kMiB};
  Controller controller(env, disk, {});
  Authentication authentication({{{1, std::string(32, 'k')}, std::nullopt}}, "host", "vm1",
                                env.random);
  Link link(env, stream);
  const auto greeted = co_await link.greet();
  while (greeted) {
    const auto capsule = co_await link.next();
    if (!capsule) break;
    const Command& command = capsule->command;
    if (checkData(command, capsule->data.size()) != Status::kOk) continue;
    if (const auto parsed = parseBlockCommand(command, capsule->data.bytes(), disk))
      for (const auto [offset, length] : parsed->ranges)
        CAIRN_ASSERT(offset < kMiB && length <= kMiB - offset, "a range lies inside the disk");
    if (command.isFabrics()) authentication.take(capsule->data.bytes());
    CAIRN_ASSERT(!authentication.passed(), "a host without the secret does not pass");
    if (auto answer = controller.answer(command)) co_await link.reply(command.id, *answer, 0);
  }
  co_return true;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static sim::SimWorld world(1);
  static Env env = world.addNode("target").env();
  const std::string input(reinterpret_cast<const char*>(data), size);
  // A valid greeting, with the input's first bytes as its alignment and digests.
  std::string greeting("\0\0\x80\0\x80\0\0\0\0\0", 10);
  greeting += input.substr(0, 2);
  greeting.resize(128);
  test::ByteStream stream(greeting + input.substr(std::min<size_t>(size, 2)), 1 + size % 300);
  test::runNow(serve(env, stream));
  (void)parseSecrets(input);
  (void)parseTlsKeys(input);
  CAIRN_ASSERT(!findTlsKey({{{1, std::string(32, 'k')}, ""}}, "NVMe1R01 " + input),
               "an identity cannot be guessed");
  return 0;
}

// A hostile guest: whatever its memory holds, a request stays inside that memory, and each request
// that is taken can be finished once.
#include <sys/mman.h>

#include <algorithm>
#include <cstring>

#include "common/base/assert.h"
#include "common/base/owned_fd.h"
#include "tools/nbd/vhost/block_request.h"

using namespace cairn;
using namespace cairn::nbd::vhost;

namespace {
constexpr size_t kMemoryBytes = 4096, kEntries = 4;

SharedFile newFile(size_t size) {
  const OwnedFd file(::memfd_create("guest", 0));
  CAIRN_ASSERT(::ftruncate(file.fd, static_cast<off_t>(size)) == 0, "there is memory");
  return SharedFile::map(file.fd, 0, size).value();
}

void run(GuestMemory& memory, const Chain& chain) {
  const auto r = parseRequest(memory, chain, false);
  if (r) {
    CAIRN_ASSERT(r->offset + r->length >= r->offset, "the end of a request does not overflow");
    std::vector<uint8_t> data(std::min<size_t>(r->length, 4 * kMemoryBytes));
    if (r->kind == BlockRequest::Kind::kWrite)
      (void)memory.read(chain.readable, BlockRequest::kHeadBytes, data);
    if (r->kind == BlockRequest::Kind::kRead) (void)memory.write(chain.writable, 0, data);
  }
  (void)writeStatus(memory, chain, {});
}
}  // namespace

// The input is the start of the memory: descriptors at 0, the rings at 64 and 80, and at 120 the
// bytes that a predecessor has left as its record.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const SharedFile ram = newFile(kMemoryBytes), log = newFile(16);
  std::ranges::fill(ram.bytes(), 0);
  std::copy_n(data, std::min(size, kMemoryBytes), ram.bytes().data());
  GuestMemory memory;
  memory.setRegions({{0, 0, ram}, {kMemoryBytes, 0, ram}});
  memory.setLog(log);
  memory.setLogging(true);
  std::vector<uint32_t> record(kEntries);
  std::memcpy(record.data(), ram.bytes().data() + 120, sizeof(uint32_t) * kEntries);
  auto queue = Virtqueue::start(memory, {kEntries, 0, 64, 80, size % 2 == 0}, record).value();
  std::vector<Chain> taken;
  while (true) {
    auto next = queue.takeAgain();
    if (!next) return 0;
    if (!*next) next = queue.takeNew();
    if (!next || !*next) break;
    taken.push_back(std::move(**next));
    CAIRN_ASSERT(taken.size() <= kEntries, "no more requests run than the queue has entries");
  }
  for (const Chain& chain : taken) {
    run(memory, chain);
    CAIRN_ASSERT(queue.finish(chain.head, 1).has_value(), "a request that was taken can finish");
    (void)queue.wantsInterrupt();
  }
  CAIRN_ASSERT(!queue.hasUnfinished(), "the queue can stop");
  return 0;
}

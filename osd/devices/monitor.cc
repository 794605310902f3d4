#include "osd/devices/monitor.h"

#include <algorithm>

namespace cairn::osd {
namespace {

constexpr Duration kScanDevicesEvery = 5s;
constexpr size_t kDiskSamples = 1min / kScanDevicesEvery;
constexpr uint64_t kOpsForServiceTime = 60;

// 0 only if `count` is 0.
uint64_t meanUs(Duration sum, uint64_t count) {
  return count == 0 ? 0 : std::max<uint64_t>(static_cast<uint64_t>(sum / 1us) / count, 1);
}

DiskTotals::Ops opsSince(const DiskTotals::Ops& then, const DiskTotals::Ops& now) {
  return {now.count - then.count, now.bytes - then.bytes, now.latency - then.latency};
}

}  // namespace

Task<void> DeviceMonitor::run(ScanDevices scan) {
  do {
    samples_.push_back(totals_);
    if (samples_.size() > kDiskSamples) samples_.pop_front();
    std::vector<DiskDevice> found;
    const WallNs now = reactor_.wallNow();
    co_await offloaded(reactor_, [&] { found = scan(now); }, Blocks::kElsewhere);
    devices_ = std::move(found);
  } while (!co_await stopped_.waitFor(kScanDevicesEvery));
}

DiskReport DeviceMonitor::report() const {
  const DiskTotals& then = samples_.front();
  const auto reads = opsSince(then.reads, totals_.reads);
  const auto writes = opsSince(then.writes, totals_.writes);
  const uint64_t ops = reads.count + writes.count, mib = (reads.bytes + writes.bytes) / kMiB;
  return {.devices = devices_,
          .readUs = meanUs(reads.latency, reads.count),
          .writeUs = meanUs(writes.latency, writes.count),
          .serviceUs = ops < kOpsForServiceTime ? 0 : meanUs(totals_.busy - then.busy, ops + mib),
          .ioErrors = totals_.ioErrors,
          .muted = muted_};
}

}  // namespace cairn::osd

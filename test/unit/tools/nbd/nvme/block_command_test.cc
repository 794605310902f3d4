#include "tools/nbd/nvme/block_command.h"

#include <doctest/doctest.h>

using namespace cairn;

namespace {
using NvmeStatus = nbd::nvme::Status;

NvmeStatus statusOnDisk(nbd::nvme::Command command, const std::string& data = "") {
  const nbd::nvme::Namespace disk{{"vm1", {}}, false, 100 * 512};
  command.nsid = 1;
  const auto parsed = parseBlockCommand(command, nbd::nvme::asBytes(data), disk);
  return parsed ? NvmeStatus::kOk : parsed.error();
}

std::string trimRange(uint64_t sector, uint32_t count) {
  return nbd::nvme::bytesOf(nvme_dsm_range{0, count, sector});
}
}  // namespace

TEST_CASE("an NVMe command stays inside the disk, also if its numbers overflow") {
  const auto zero = [](uint32_t low, uint32_t high, uint32_t count) {
    return statusOnDisk(
        {.opcode = nvme_cmd_write_zeroes, .dw10 = low, .dw11 = high, .dw12 = count - 1});
  };
  CHECK(zero(99, 0, 1) == NvmeStatus::kOk);
  CHECK(zero(99, 0, 2) == NvmeStatus::kOutOfRange);
  CHECK(zero(0, 1 << 23, 1) == NvmeStatus::kOutOfRange);  // 2^64 bytes
  CHECK(zero(UINT32_MAX, UINT32_MAX, 2) == NvmeStatus::kOutOfRange);

  const nbd::nvme::Command trim{.opcode = nvme_cmd_dsm, .dw10 = 1, .dw11 = 4};
  CHECK(statusOnDisk(trim, trimRange(0, 1) + trimRange(50, 50)) == NvmeStatus::kOk);
  CHECK(statusOnDisk(trim, trimRange(0, 1) + trimRange(50, 51)) == NvmeStatus::kOutOfRange);
  CHECK(statusOnDisk(trim, trimRange(0, 1)) == NvmeStatus::kInvalidDataLength);
}

TEST_CASE("an NVMe write brings exactly the data of its sectors") {
  nbd::nvme::Command write{
      .opcode = nvme_cmd_write, .dataBytes = 1024, .dataType = nbd::nvme::Command::kInCapsule};
  CHECK(statusOnDisk(write) == NvmeStatus::kInvalidDataLength);
  CHECK(checkData(write, 1024) == NvmeStatus::kOk);
  CHECK(checkData(write, 512) == NvmeStatus::kInvalidDataLength);
  write.dataType = nbd::nvme::Command::kInTransport;
  CHECK(checkData(write, 0) == NvmeStatus::kOk);
  CHECK(checkData(write, 1024) == NvmeStatus::kInvalidDataType);
  write.dataBytes = 2 * kMiB;
  CHECK(checkData(write, 0) == NvmeStatus::kInvalidField);
}

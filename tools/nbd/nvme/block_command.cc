#include "tools/nbd/nvme/block_command.h"

namespace cairn::nbd::nvme {

namespace {

constexpr uint8_t kFusedFlags = 3;
constexpr uint32_t kDeallocateRanges = 1 << 2;  // in dw11 of Dataset Management
constexpr uint32_t kDeallocateZeros = 1 << 25;  // in dw12 of Write Zeroes

Status addRange(BlockCommand& to, uint64_t sector, uint64_t count, const Namespace& disk) {
  const uint64_t sectors = disk.sizeBytes / kSectorBytes;
  if (sector > sectors || count > sectors - sector) return Status::kOutOfRange;
  if (count != 0) to.ranges.push_back({sector * kSectorBytes, count * kSectorBytes});
  return Status::kOk;
}

Status addTrims(BlockCommand& to, const Command& command, Bytes data, const Namespace& disk) {
  const size_t bytes = ((command.dw10 & 0xff) + 1) * sizeof(nvme_dsm_range);
  if (data.size() < bytes) return Status::kInvalidDataLength;       // Linux sends more
  if ((command.dw11 & kDeallocateRanges) == 0) return Status::kOk;  // only hints
  for (size_t at = 0; at < bytes; at += sizeof(nvme_dsm_range)) {
    const auto range = load<nvme_dsm_range>(data, at);
    if (const Status s = addRange(to, range.slba, range.nlb, disk); s != Status::kOk) return s;
  }
  return Status::kOk;
}

}  // namespace

Status checkData(const Command& command, size_t inCapsule) {
  if ((command.flags & kFusedFlags) != 0 || command.dataBytes > kMaxTransferBytes)
    return Status::kInvalidField;
  if (command.dataBytes == 0) return inCapsule == 0 ? Status::kOk : Status::kInvalidDataLength;
  if (command.dataType == Command::kInTransport && inCapsule == 0) return Status::kOk;
  if (command.dataType != Command::kInCapsule || !command.carriesData())
    return Status::kInvalidDataType;
  return command.dataOffset == 0 && command.dataBytes == inCapsule ? Status::kOk
                                                                   : Status::kInvalidDataLength;
}

std::expected<BlockCommand, Status> parseBlockCommand(const Command& command, Bytes data,
                                                      const Namespace& disk) {
  using enum BlockCommand::Kind;
  const uint64_t sector = uint64_t{command.dw11} << 32 | command.dw10;
  const uint64_t count = (command.dw12 & 0xffff) + 1;
  BlockCommand parsed{kFlush};
  Status status = Status::kOk;
  switch (command.opcode) {
    case nvme_cmd_flush:
      if (command.nsid == kAllNamespaces) return parsed;
      break;
    case nvme_cmd_read:
    case nvme_cmd_write:
      parsed.kind = command.opcode == nvme_cmd_read ? kRead : kWrite;
      status = command.dataBytes == count * kSectorBytes ? addRange(parsed, sector, count, disk)
                                                         : Status::kInvalidDataLength;
      break;
    case nvme_cmd_write_zeroes:
      parsed.kind = kWriteZeroes;
      parsed.keepSpace = (command.dw12 & kDeallocateZeros) == 0;
      status = addRange(parsed, sector, count, disk);
      break;
    case nvme_cmd_dsm:
      parsed.kind = kTrim;
      status = addTrims(parsed, command, data, disk);
      break;
    default:
      return std::unexpected(Status::kInvalidOpcode);
  }
  if (command.nsid != kNamespace) return std::unexpected(Status::kInvalidNamespace);
  if (disk.readOnly && parsed.kind != kRead && parsed.kind != kFlush)
    return std::unexpected(Status::kWriteProtected);
  if (status != Status::kOk) return std::unexpected(status);
  return parsed;
}

}  // namespace cairn::nbd::nvme

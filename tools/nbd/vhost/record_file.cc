#include "tools/nbd/vhost/record_file.h"

#include <sys/mman.h>

#include <cerrno>
#include <string_view>

namespace cairn::nbd::vhost {

namespace {
constexpr std::string_view kRecordMagic = "CAIRNVQ1";

uint64_t recordFileBytes(const InflightArea& area) {
  return kRecordMagic.size() + sizeof(uint32_t) * area.queues * area.queueSize;
}
}  // namespace

Result<SharedFd> RecordFile::create(InflightArea& area) {
  area.size = recordFileBytes(area);
  area.fileOffset = 0;
  SharedFd file = std::make_shared<OwnedFd>(::memfd_create("cairn-requests", MFD_CLOEXEC));
  if (file->fd < 0 || ::ftruncate(file->fd, static_cast<off_t>(area.size)) != 0 ||
      ::pwrite(file->fd, kRecordMagic.data(), kRecordMagic.size(), 0) < 0)
    return fail(errnoError(errno, "cannot create the record of running requests"));
  return file;
}

Result<RecordFile> RecordFile::open(int fd, const InflightArea& area) {
  auto mapped = SharedFile::map(fd, area.fileOffset, area.size);
  TRY(mapped);
  if (area.size < recordFileBytes(area) ||
      std::memcmp(mapped->bytes().data(), kRecordMagic.data(), kRecordMagic.size()) != 0)
    return fail(Errc::kVersion,
                "the guest's running requests were recorded by another program or release; go "
                "back to that one, or restart the guest");
  RecordFile records;
  records.file_ = std::move(*mapped);
  records.area_ = area;
  return records;
}

std::span<uint32_t> RecordFile::recordOf(uint32_t queue) const {
  if (queue >= area_.queues) return {};
  auto* words = reinterpret_cast<uint32_t*>(file_.bytes().data() + kRecordMagic.size());
  return {words + size_t{queue} * area_.queueSize, area_.queueSize};
}

}  // namespace cairn::nbd::vhost

// The memory of a guest, by the guest's physical addresses. The guest is not trusted, and can
// change its memory at any time: copy a value before you check it. The hypervisor can replace the
// regions, so keep no pointer into them across a suspension. One reactor thread.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "tools/nbd/vhost/protocol.h"
#include "tools/nbd/vhost/shared_file.h"

namespace cairn::nbd::vhost {

struct Segment {
  uint64_t address = 0;
  uint32_t length = 0;
};
// Segments that together hold one sequence of bytes.
using Segments = std::span<const Segment>;
uint64_t lengthOf(Segments segments);

class GuestMemory {
 public:
  struct Mapped {
    uint64_t guestAddress = 0, frontendAddress = 0;
    SharedFile file;
  };
  void setRegions(std::vector<Mapped> regions) { regions_ = std::move(regions); }
  [[nodiscard]] std::optional<uint64_t> fromFrontend(uint64_t address) const;

  // Null unless the range lies in one region, and is aligned there. After a write through the
  // pointer, call changed().
  [[nodiscard]] uint8_t* find(uint64_t address, uint64_t length, size_t alignment) const;
  // These copy from and to the bytes that begin at `offset` of `segments`. Errors: kInvalid if the
  // segments are too short or not in the guest's memory; a part may have been copied.
  Result<void> read(Segments segments, uint64_t offset, MutBytes into) const;
  Result<void> write(Segments segments, uint64_t offset, Bytes from);

  // The *dirty log* has a bit for each 4 KiB. During a live migration, it tells the hypervisor
  // which pages it must send again.
  // If logging is on already, setLog() marks all memory.
  void setLog(SharedFile log);
  void setLogging(bool on) { logging_ = on; }
  void changed(uint64_t address, uint64_t length);

 private:
  // The bytes from `address` to the end of its region; empty if no region has the address.
  [[nodiscard]] MutBytes restOfRegion(uint64_t address) const;
  template <class Copy>
  Result<void> eachPart(Segments segments, uint64_t offset, size_t length, Copy copy) const;

  std::vector<Mapped> regions_;
  SharedFile log_;
  bool logging_ = false;
};

}  // namespace cairn::nbd::vhost

#include "tools/nbd/vhost/guest_memory.h"

#include <algorithm>
#include <atomic>
#include <cstring>

namespace cairn::nbd::vhost {

uint64_t lengthOf(Segments segments) {
  uint64_t sum = 0;
  for (const Segment& s : segments) sum += s.length;
  return sum;
}

std::optional<uint64_t> GuestMemory::fromFrontend(uint64_t address) const {
  for (const Mapped& r : regions_)
    if (const uint64_t at = address - r.frontendAddress; at < r.file.bytes().size())
      return r.guestAddress + at;
  return std::nullopt;
}

MutBytes GuestMemory::restOfRegion(uint64_t address) const {
  for (const Mapped& r : regions_)
    if (const uint64_t at = address - r.guestAddress; at < r.file.bytes().size())
      return r.file.bytes().subspan(at);
  return {};
}

uint8_t* GuestMemory::find(uint64_t address, uint64_t length, size_t alignment) const {
  const MutBytes rest = restOfRegion(address);
  const bool aligned = reinterpret_cast<uintptr_t>(rest.data()) % alignment == 0;
  return aligned && length <= rest.size() ? rest.data() : nullptr;
}

// Calls copy(address, the guest's bytes, the number of bytes before these). A segment may continue
// in the next region.
template <class Copy>
Result<void> GuestMemory::eachPart(Segments segments, uint64_t offset, size_t length,
                                   Copy copy) const {
  size_t done = 0;
  for (const Segment& s : segments) {
    while (offset < s.length && done < length) {
      const MutBytes rest = restOfRegion(s.address + offset);
      if (rest.empty()) return fail(Errc::kInvalid, "a buffer is not in the guest's shared memory");
      const size_t n = std::min<uint64_t>({rest.size(), s.length - offset, length - done});
      copy(s.address + offset, rest.first(n), done);
      offset += n;
      done += n;
    }
    if (done == length) return {};
    offset -= s.length;
  }
  return fail(Errc::kInvalid, "the buffers of a request are too short");
}

Result<void> GuestMemory::read(Segments segments, uint64_t offset, MutBytes into) const {
  return eachPart(segments, offset, into.size(), [&](uint64_t, MutBytes guest, size_t at) {
    std::memcpy(into.data() + at, guest.data(), guest.size());
  });
}

Result<void> GuestMemory::write(Segments segments, uint64_t offset, Bytes from) {
  return eachPart(segments, offset, from.size(), [&](uint64_t address, MutBytes guest, size_t at) {
    std::memcpy(guest.data(), from.data() + at, guest.size());
    changed(address, guest.size());
  });
}

void GuestMemory::setLog(SharedFile log) {
  log_ = std::move(log);
  // If logging is on already, QEMU has reconnected during a migration. It never reads the pages
  // that the previous daemon marked last. So mark all memory as changed.
  for (const Mapped& r : regions_) changed(r.guestAddress, r.file.bytes().size());
}

void GuestMemory::changed(uint64_t address, uint64_t length) {
  if (!logging_ || length == 0) return;
  constexpr uint64_t kLoggedPage = 4096;
  const MutBytes bits = log_.bytes();
  const uint64_t last = (address + length - 1) / kLoggedPage;
  for (uint64_t page = address / kLoggedPage; page <= last && page / 8 < bits.size();) {
    const uint64_t count = std::min(8 - page % 8, last - page + 1);
    std::atomic_ref(bits[page / 8]).fetch_or(static_cast<uint8_t>((bit(count) - 1) << (page % 8)));
    page += count;
  }
}

}  // namespace cairn::nbd::vhost

#include "client/fuse/crash_memory.h"

#include <linux/fuse.h>
#include <sys/mman.h>
#include <sys/uio.h>

#include <algorithm>
#include <atomic>
#include <cstring>

#include "common/base/assert.h"

namespace cairn::client {

namespace {

constexpr uint32_t kFirstSlots = 256;

const fuse_in_header& headerInSlot(const uint8_t* slot) {
  return *reinterpret_cast<const fuse_in_header*>(slot);
}

bool needsReply(const fuse_in_header& header) {
  return header.len != 0 && header.opcode != FUSE_FORGET && header.opcode != FUSE_BATCH_FORGET &&
         header.opcode != FUSE_INTERRUPT && header.opcode != FUSE_NOTIFY_REPLY;
}

void forEachSlot(int fd, size_t slotBytes, const auto& visit) {
  const OwnedFd file(fd);
  const auto size = static_cast<size_t>(::lseek(fd, 0, SEEK_END));
  if (size == 0) return;
  void* base = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, fd, 0);
  CAIRN_ASSERT(base != MAP_FAILED, "the memory of the crashed mount can be mapped");
  for (size_t at = 0; at < size; at += slotBytes) visit(static_cast<const uint8_t*>(base) + at);
  ::munmap(base, size);
}

}  // namespace

SharedSlots::SharedSlots(const char* name, size_t slotBytes)
    : file_(::memfd_create(name, MFD_CLOEXEC)), slotBytes_(slotBytes) {
  CAIRN_ASSERT(file_.fd >= 0, "a descriptor for the option restart");
}

SharedSlots::~SharedSlots() {
  if (base_ != nullptr) ::munmap(base_, capacity_ * slotBytes_);
}

uint32_t SharedSlots::take() {
  if (!free_.empty()) {
    const uint32_t slot = free_.back();
    free_.pop_back();
    return slot;
  }
  if (used_ == capacity_) {
    if (base_ != nullptr) ::munmap(base_, capacity_ * slotBytes_);
    capacity_ = std::max(kFirstSlots, 2 * capacity_);
    const size_t size = capacity_ * slotBytes_;
    const bool grown = ::ftruncate(file_.fd, static_cast<off_t>(size)) == 0;
    void* base = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, file_.fd, 0);
    CAIRN_ASSERT(grown && base != MAP_FAILED, "memory for the option restart");
    base_ = static_cast<uint8_t*>(base);
  }
  return used_++;
}

// The kind is stored last, so a crash leaves the whole fact or none.
uint32_t CrashMemory::add(const CrashFact& fact) {
  const uint32_t slot = notes_.take();
  CrashFact rest = fact;
  rest.kind = CrashFact::Kind::kNone;
  CrashFact& stored = *new (notes_.at(slot)) CrashFact(rest);
  std::atomic_ref(stored.kind).store(fact.kind, std::memory_order_release);
  return slot;
}

void CrashMemory::remove(uint32_t number) {
  auto& stored = *reinterpret_cast<CrashFact*>(notes_.at(number));
  std::atomic_ref(stored.kind).store(CrashFact::Kind::kNone, std::memory_order_release);
  notes_.giveBack(number);
}

ssize_t CrashMemory::readRequest(int fuseFd, std::span<uint8_t> into) {
  const uint32_t slot = requests_.take();
  const iovec parts[] = {{requests_.at(slot), kRequestBytes},
                         {into.data() + kRequestBytes, into.size() - kRequestBytes}};
  const ssize_t got = ::readv(fuseFd, parts, std::size(parts));
  if (got < 0) {
    requests_.giveBack(slot);
    return got;
  }
  std::memcpy(into.data(), requests_.at(slot), std::min(static_cast<size_t>(got), kRequestBytes));
  keepUntilAnswered(slot);
  return got;
}

void CrashMemory::addRequest(std::string_view request) {
  const uint32_t slot = requests_.take();
  std::memcpy(requests_.at(slot), request.data(), std::min(request.size(), kRequestBytes));
  keepUntilAnswered(slot);
}

void CrashMemory::keepUntilAnswered(uint32_t slot) {
  if (const fuse_in_header& header = headerInSlot(requests_.at(slot)); needsReply(header))
    unanswered_[header.unique] = slot;
  else
    requests_.giveBack(slot);
}

void CrashMemory::answered(uint64_t unique) {
  if (const auto entry = unanswered_.extract(unique)) requests_.giveBack(entry.mapped());
}

std::vector<CrashFact> CrashMemory::factsIn(int notesFd) {
  std::vector<CrashFact> facts;
  forEachSlot(notesFd, sizeof(CrashFact), [&](const uint8_t* slot) {
    const auto& fact = *reinterpret_cast<const CrashFact*>(slot);
    if (fact.kind != CrashFact::Kind::kNone) facts.push_back(fact);
  });
  return facts;
}

std::vector<std::string> CrashMemory::requestsIn(int requestsFd) {
  std::vector<std::string> requests;
  forEachSlot(requestsFd, kRequestBytes, [&](const uint8_t* slot) {
    if (const fuse_in_header& header = headerInSlot(slot); needsReply(header))
      requests.emplace_back(slot, slot + std::min<size_t>(header.len, kRequestBytes));
  });
  return requests;
}

}  // namespace cairn::client

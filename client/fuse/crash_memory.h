// Memory that outlives a crash of the mount's process (README.md, "Restart"). It holds the crash
// notes, and the first bytes of each request that the mount has read. One reactor thread.
#pragma once

#include <sys/types.h>

#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "client/core/crash_notes.h"
#include "common/base/owned_fd.h"

namespace cairn::client {

// Slots of equal size in an anonymous file. Stops the process if there is no memory for them.
class SharedSlots {
 public:
  SharedSlots(const char* name, size_t slotBytes);
  ~SharedSlots();
  SharedSlots(const SharedSlots&) = delete;
  SharedSlots& operator=(const SharedSlots&) = delete;

  // Invalidates all results of at().
  uint32_t take();
  // The slot keeps its bytes.
  void giveBack(uint32_t slot) { free_.push_back(slot); }
  [[nodiscard]] uint8_t* at(uint32_t slot) const { return base_ + slot * slotBytes_; }
  [[nodiscard]] int descriptor() const { return file_.fd; }

 private:
  const OwnedFd file_;
  const size_t slotBytes_;
  uint8_t* base_ = nullptr;
  uint32_t used_ = 0, capacity_ = 0;
  std::vector<uint32_t> free_;
};

class CrashMemory final : public CrashNotes {
 public:
  // Enough for a request with a name.
  static constexpr size_t kRequestBytes = 512;

  uint32_t add(const CrashFact& fact) override;
  void remove(uint32_t number) override;

  // Like read(2) of one request from /dev/fuse. The same system call stores the request's first
  // bytes, so a crash cannot lose a request.
  ssize_t readRequest(int fuseFd, std::span<uint8_t> into);
  // Stores a request that the mount read before a reload or a restart.
  void addRequest(std::string_view request);
  void answered(uint64_t unique);

  [[nodiscard]] int notesDescriptor() const { return notes_.descriptor(); }
  [[nodiscard]] int requestsDescriptor() const { return requests_.descriptor(); }
  // These two read and close a descriptor of a crashed process. The requests include some that
  // were answered.
  static std::vector<CrashFact> factsIn(int notesFd);
  static std::vector<std::string> requestsIn(int requestsFd);

 private:
  void keepUntilAnswered(uint32_t slot);

  SharedSlots notes_{"cairn-notes", sizeof(CrashFact)};
  SharedSlots requests_{"cairn-requests", kRequestBytes};
  std::unordered_map<uint64_t, uint32_t> unanswered_;  // slots by request id
};

}  // namespace cairn::client

// The expected contents of one regular file. The model is exact until the client crashes. After a
// crash, every byte must have its last durable value, or a value that was written later. No I/O.
//
// Tests write only at offset `base` and above; `base` may be far into the file. The bytes below
// `base` are a hole.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace cairn::sim::test {

class FileModel {
 public:
  explicit FileModel(uint64_t base) : base_(base) {}

  [[nodiscard]] uint64_t base() const { return base_; }
  [[nodiscard]] uint64_t size() const { return size_; }
  // The expected result of a read, cut at the end of the file.
  [[nodiscard]] std::string read(uint64_t offset, uint64_t length) const;

  // ---- Changes ----
  // Call write(), truncate(), zero() or extend() before the real operation begins. Call written(),
  // truncated() or synced() after an operation has made changes durable.
  void write(uint64_t offset, const std::string& data);
  void written(uint64_t offset, const std::string& data);  // after a write with O_DIRECT
  void truncate(uint64_t size);
  void truncated(uint64_t size);  // durable
  void zero(uint64_t offset, uint64_t length);
  void extend(uint64_t size);  // no effect if `size` is below the current size
  void synced();               // all changes so far are durable

  // Whether the file could differ from the model after a crash.
  [[nodiscard]] bool uncertain() const { return !layers_.empty() || sizeLow_ != sizeHigh_; }
  // Checks the file after a crash. `size` is its real size, and `found` holds its bytes from offset
  // base() to the end. If the model allows this size and these bytes, they become its durable
  // state, and the result is empty. Otherwise the result describes the mismatch.
  [[nodiscard]] std::string adopt(uint64_t size, std::string found);

 private:
  // A change since the last sync.
  struct Layer {
    uint64_t from, to;
    std::string data;  // empty: zeros
    bool certain;      // durable: a crash cannot bring back older data in this range
  };
  void resize(uint64_t size);

  const uint64_t base_;
  uint64_t size_ = 0;
  std::string bytes_;   // from base_ on
  std::string stable_;  // bytes_ as of the last sync; bytes past its end count as zeros
  std::vector<Layer> layers_;
  uint64_t sizeLow_ = 0, sizeHigh_ = 0;  // range of possible sizes after a crash
};

}  // namespace cairn::sim::test

// Writes a disk image in QEMU's format qcow2, version 3, in one pass. FORMAT.md has the layout.
// All calls block.
#pragma once

#include <string>
#include <vector>

#include "common/base/units.h"
#include "tools/cairn/whole_file.h"

namespace cairn::tools::transfer {

// The unit of allocation. qcow2 calls it a cluster.
inline constexpr uint64_t kImageUnit = 64 * kKiB;

struct ImageLabel {
  std::string backing;  // the file name of the backing image; empty if there is none
  std::string note;     // stored in a header extension that QEMU ignores
};

// Errors: kCorrupt if the file is no image of version 3, ends before its L1 table does, or was
// opened for writing by a program such as QEMU.
Result<ImageLabel> readImageLabel(const std::string& path);

class ImageWriter {
 public:
  ImageWriter(std::string path, uint64_t sizeBytes, ImageLabel label);

  Result<void> open();
  // Offsets and lengths are multiples of kImageUnit. Each range must lie above the earlier ones.
  Result<void> write(uint64_t offset, std::string_view data);
  Result<void> zero(uint64_t offset, uint64_t length);
  // Makes the image durable, and gives it its name.
  Result<void> finish();

 private:
  Result<void> append(std::string_view bytes);
  Result<uint64_t> appendTable(const std::vector<uint64_t>& entries);
  Result<uint64_t*> entryFor(uint64_t offset);
  Result<void> storeL2();
  Result<std::vector<uint64_t>> appendRefcounts();
  [[nodiscard]] std::string header(uint64_t l1At, uint64_t refcountTableAt) const;

  WholeFile file_;
  const uint64_t sizeBytes_;
  const ImageLabel label_;
  uint64_t fileBytes_ = 0;
  std::vector<uint64_t> l1_;
  std::vector<uint64_t> l2_;  // the table for l1_[l1Index_]; empty if it has no entry yet
  uint64_t l1Index_ = 0;
};

}  // namespace cairn::tools::transfer

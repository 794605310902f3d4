// A *series* is the backups of one volume in one local directory. FORMAT.md lists its files.
// All calls block.
#pragma once

#include <optional>

#include "common/base/owned_fd.h"
#include "tools/cairn/transfer/qcow2.h"

namespace cairn::tools::transfer {

class ImageSeries {
 public:
  ImageSeries(std::string directory, std::string volume)
      : directory_(std::move(directory)), volume_(std::move(volume)) {}

  // Locks the series until this object is destroyed, and removes unfinished images.
  // Errors: kBusy if another backup holds the lock.
  Result<void> open();

  // Random, and the same for all backups of the series.
  [[nodiscard]] const std::string& id() const { return id_; }
  // The file name of the image with the highest number; empty if there is none.
  [[nodiscard]] const std::string& newest() const { return newest_; }
  // Checks the chain of backing files of newest(), and returns that image's ImageLabel::note. An
  // error says why no image should be added to its chain.
  [[nodiscard]] Result<std::string> checkChain() const;

  // "NUMBER-TIME" for the next image.
  [[nodiscard]] std::string nextTag(WallNs now) const;
  [[nodiscard]] std::string imagePath(const std::string& tag, bool full) const;

 private:
  [[nodiscard]] std::string pathOf(const std::string& name) const;
  Result<void> lock();

  const std::string directory_, volume_;
  std::optional<OwnedFd> lock_;
  std::string id_, newest_;
  uint64_t newestNumber_ = 0;
};

}  // namespace cairn::tools::transfer

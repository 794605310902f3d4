// Writes a local file atomically. The data goes to PATH.new, which finish() makes durable and
// renames to PATH. Without a successful finish(), the destructor removes PATH.new. All calls block.
#pragma once

#include "common/base/result.h"

namespace cairn::tools {

class WholeFile {
 public:
  explicit WholeFile(std::string path) : path_(std::move(path)), fresh_(path_ + ".new") {}
  ~WholeFile();
  WholeFile(const WholeFile&) = delete;
  WholeFile& operator=(const WholeFile&) = delete;

  // Says what open() does if PATH or PATH.new exists.
  enum class IfExists { kReplace, kFail };
  Result<void> open(IfExists ifExists);
  Result<void> append(std::string_view bytes);
  // Replaces the first bytes. No append() may follow.
  Result<void> overwriteStart(std::string_view bytes);
  // kDurable makes the rename durable, which needs a sync of the whole filesystem. kUnsynced skips
  // that sync, so a power cut may bring the old file back.
  enum class Name { kDurable, kUnsynced };
  Result<void> finish(Name name = Name::kDurable);

 private:
  const std::string path_, fresh_;
  int fd_ = -1;
};

}  // namespace cairn::tools

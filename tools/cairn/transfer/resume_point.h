// A resume point says how much of a stream a receiver has. A token is its text form. FORMAT.md
// defines both, and the *items* that they count. This file does no I/O.
#pragma once

#include <map>

#include "tools/cairn/transfer/stream.h"

namespace cairn::tools::transfer {

struct ResumePoint {
  std::string snapshot = {}, snapshotId = {};
  std::string base = {}, baseId = {};  // empty for a full stream
  uint64_t items = 0, digest = 0;
  std::map<uint64_t, uint64_t> open = {};  // for each unfinished file: the end of its last write
  bool operator==(const ResumePoint&) const = default;

  // The point before the first step of a stream.
  static ResumePoint atStart(const Step& snapshot, const std::optional<Step>& base);
  // Errors: kInvalid.
  static Result<ResumePoint> parse(std::string_view token);
  [[nodiscard]] std::string token() const;

  // Moves the point past `step`.
  void pass(const Step& step);
  [[nodiscard]] bool sameSnapshots(const ResumePoint& other) const;
};

}  // namespace cairn::tools::transfer

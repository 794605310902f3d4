// The version byte with which every record begins (mds/FORMAT.md). This header is for the code that
// encodes and decodes records. Pure functions.
#pragma once

#include "common/base/result.h"
#include "mds/state/codec.h"
#include "mds/state/keys.h"

namespace cairn::mds {

inline constexpr uint8_t kRecordVersion = 1;

// Reads the version byte into `version`, and returns a decoder for the remaining bytes.
inline Decoder open(std::string_view value, uint8_t& version) {
  Decoder in(value);
  version = in.u8();
  return in;
}

// The error for a record that cannot be decoded: kVersion if `version` > `newest`, else kCorrupt.
inline Error damaged(std::string_view key, uint8_t version, uint8_t newest = kRecordVersion) {
  if (version > newest)
    return Error(Errc::kVersion, "record " + keys::text(key) + " has version " +
                                     std::to_string(version) +
                                     ", newer than this program knows; use a newer cairn-mds");
  return Error(Errc::kCorrupt, "record " + keys::text(key) + " is damaged");
}

}  // namespace cairn::mds

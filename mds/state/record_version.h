// The version byte with which every record begins (mds/FORMAT.md). This header is for the code that
// encodes and decodes records. Pure functions.
#pragma once

#include <vector>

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

// These two handle a record that holds only a list of ids.
template <class Id>
std::string encodeIds(const std::vector<Id>& ids) {
  Encoder out;
  out.u8(kRecordVersion).varint(ids.size());
  for (Id id : ids) out.varint(id.value);
  return out.take();
}

template <class Id>
Result<std::vector<Id>> decodeIds(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  std::vector<Id> ids;
  for (uint64_t n = in.varint(); n > 0 && !in.failed(); --n) {
    if constexpr (sizeof(Id::value) == sizeof(uint32_t))
      ids.emplace_back(in.varint32());
    else
      ids.emplace_back(in.varint());
  }
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return ids;
}

}  // namespace cairn::mds

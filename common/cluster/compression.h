// The compression setting of a pool, and its statistics. See cairn-compression(7).
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "common/base/ids.h"

namespace cairn {

// The values are stored on disk and sent on the wire.
enum class Compression : uint8_t { kNone = 0, kLz4 = 1, kZstd = 2 };

inline constexpr std::array<std::string_view, 3> kCompressionNames = {"none", "lz4", "zstd"};

constexpr std::string_view compressionName(Compression method) {
  return kCompressionNames[static_cast<size_t>(method)];
}

// nullopt if this release does not know the value.
constexpr std::optional<Compression> compressionOf(unsigned value) {
  if (value >= kCompressionNames.size()) return std::nullopt;
  return static_cast<Compression>(value);
}

constexpr std::optional<Compression> compressionNamed(std::string_view name) {
  unsigned value = 0;
  while (value < kCompressionNames.size() && kCompressionNames[value] != name) ++value;
  return compressionOf(value);
}

// Counts only data that is stored compressed. Shared blocks count once.
struct CompressedSize {
  uint64_t originalBytes = 0;
  uint64_t storedBytes = 0;  // can exceed originalBytes after partial overwrites

  CompressedSize& operator+=(const CompressedSize& other) {
    originalBytes += other.originalBytes;
    storedBytes += other.storedBytes;
    return *this;
  }
  bool operator==(const CompressedSize&) const = default;
};
using CompressedSizes = std::map<PoolId, CompressedSize>;

}  // namespace cairn

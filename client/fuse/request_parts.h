// Reads the parts of a raw FUSE request.
#pragma once

#include <linux/fuse.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>

namespace cairn::client {

// The structure at `offset` of a request. Missing bytes are zeros.
template <typename T>
T partAt(std::span<const uint8_t> request, size_t offset) {
  T part{};
  const auto rest = request.subspan(std::min(offset, request.size()));
  std::memcpy(&part, rest.data(), std::min(sizeof part, rest.size()));
  return part;
}

// The structure that follows the header.
template <typename T>
T bodyIn(std::string_view request) {
  return partAt<T>({reinterpret_cast<const uint8_t*>(request.data()), request.size()},
                   sizeof(fuse_in_header));
}

}  // namespace cairn::client

#include "client/views/storage/manifest.h"

#include <doctest/doctest.h>

namespace cairn::client::views::storage {

TEST_CASE("manifest: it reads back, but not if it is cut or has a flipped bit") {
  const std::string bytes = encodeManifest({3, 7, {11, UINT64_MAX}, "body"});
  CHECK(encodeManifest(decodeManifest(bytes).value()) == bytes);
  for (size_t bit = 0; bit < bytes.size() * 8; ++bit) {
    std::string damaged = bytes;
    damaged[bit / 8] ^= static_cast<char>(1 << bit % 8);
    CHECK_FALSE(decodeManifest(damaged));
    CHECK_FALSE(decodeManifest(bytes.substr(0, bit / 8)));
  }
}

}  // namespace cairn::client::views::storage

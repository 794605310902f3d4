// A signed statement of the trail's head (FORMAT.md). Each key signs one seal and is then replaced
// by its hash, so a key that is stolen cannot sign earlier seals. Any thread.
#pragma once

#include <optional>

#include "common/audit/record.h"
#include "common/base/uuid.h"

namespace cairn::audit {

struct Seal {
  static constexpr size_t kBytes = 232;

  Uuid cluster;
  uint64_t first = 1;   // older records have expired
  uint64_t number = 0;  // the newest record that `head` covers
  int64_t timeUs = 0;
  Digest head{};
  Digest previous{};        // SHA-256 of the seal before; zeros for the first
  Digest key{}, nextKey{};  // public: of this seal, and of the next
  std::array<uint8_t, 64> signature{};

  // Sets both keys and the signature.
  void sign(const Digest& secret);
  [[nodiscard]] bool signatureHolds() const;
  // "NUMBER:SHA-256", for people to note down.
  [[nodiscard]] std::string name() const;

  [[nodiscard]] std::string encode() const;
  static std::optional<Seal> decode(std::string_view bytes);
};

Digest publicKeyOf(const Digest& secret);
Digest nextSecret(const Digest& secret);

}  // namespace cairn::audit

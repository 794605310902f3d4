// A seal is a signature over the *head*, the latest hash in the audit trail's hash chain
// (FORMAT.md). Each secret key signs only one seal. The next secret key is a hash of the current
// one. A hash cannot be reversed, so a stolen key does not reveal the earlier keys, and cannot be
// used to forge earlier seals. Any thread.
#pragma once

#include <optional>

#include "common/audit/record.h"
#include "common/base/uuid.h"

namespace cairn::audit {

struct Seal {
  static constexpr size_t kBytes = 232;

  Uuid cluster;
  uint64_t first = 1;   // number of the oldest record that is kept; earlier ones have expired
  uint64_t number = 0;  // number of the newest record that `head` covers
  int64_t timeUs = 0;
  Digest head{};
  Digest previous{};        // SHA-256 of the previous seal; zeros in the first seal
  Digest key{}, nextKey{};  // the public keys of this seal and of the next seal
  std::array<uint8_t, 64> signature{};

  // Sets `key`, `nextKey` and `signature`.
  void sign(const Digest& secret);
  [[nodiscard]] bool signatureHolds() const;
  // Returns "NUMBER:HASH", for people to note down. HASH is the SHA-256 of the encoded seal.
  [[nodiscard]] std::string name() const;

  [[nodiscard]] std::string encode() const;
  static std::optional<Seal> decode(std::string_view bytes);
};

Digest publicKeyOf(const Digest& secret);
Digest nextSecret(const Digest& secret);

}  // namespace cairn::audit

// The keys of encryption at rest. README.md explains disk keys, secrets and key headers.
#pragma once

#include <array>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/crypto/ciphers.h"

namespace cairn {

using DiskKeyId = std::array<uint8_t, 8>;

struct KeyHeader {
  static constexpr size_t kBytes = 80;

  DiskKeyId keyId{};    // the disk key that wraps the secret
  uint64_t writer = 0;  // a random id of the process that made the header
  WrappedSecret secret{};

  [[nodiscard]] std::string encode() const;
  // Decodes the start of `bytes`. Errors: kNotFound if no header is there; kCorrupt if the header
  // is damaged or incomplete.
  static Result<KeyHeader> decode(std::string_view bytes);
  bool operator==(const KeyHeader&) const = default;
};

// The keys of one key file. The first is the *current* key. Thread-safe if the function `random`
// that was given to parse() is thread-safe.
class DiskKeys {
 public:
  // `source` says where `text` came from, for error messages. `random` must be unpredictable.
  static Result<DiskKeys> parse(std::string_view text, std::string source,
                                std::function<uint64_t()> random);
  static Result<DiskKeys> read(const std::string& path);
  // Formats `key` as a line of a key file.
  static std::string lineOf(const Secret& key);

  [[nodiscard]] Secret newSecret() const;
  // Uses the current key.
  [[nodiscard]] KeyHeader wrap(const Secret& secret) const;
  // `keys` may be null. Errors: kInvalid if `keys` is null or lacks the disk key `header.keyId`.
  // `path` is used only in error messages.
  static Result<Secret> unwrap(const DiskKeys* keys, const KeyHeader& header,
                               const std::string& path);

  [[nodiscard]] bool isCurrent(const KeyHeader& h) const { return h.keyId == keys_.front().id; }
  [[nodiscard]] std::string currentId() const;
  [[nodiscard]] uint64_t writer() const { return writer_; }

 private:
  struct Key {
    DiskKeyId id;
    Secret wrapping;
  };
  DiskKeys() = default;

  std::vector<Key> keys_;  // never empty
  std::string source_;
  std::function<uint64_t()> random_;
  uint64_t writer_ = 0;
};

// Refuses a key file that lies below `directory`, which holds the encrypted data.
Result<void> checkKeyIsApart(const std::string& keyFile, const std::string& directory);

}  // namespace cairn

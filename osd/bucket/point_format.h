// The names and bytes of a recovery point (README.md, ../FORMAT.md). Any thread.
#pragma once

#include <vector>

#include "common/kv/kv.h"
#include "osd/store/superblock.h"

namespace cairn::osd {

inline constexpr const char* kHeadPrefix = "point-";
inline constexpr const char* kPartPrefix = "index-";

struct PointId {
  uint64_t number = 0;
  // Identifies the local directory that saved the point. It is 0 for the store's original
  // directory. Each rebuild makes a new directory, which gets a random value.
  uint64_t owner = 0;

  // The name of the point's *head*, the object that lists its parts. Newer points have greater
  // names.
  [[nodiscard]] std::string name() const;
  static std::optional<PointId> parse(const std::string& name);
};

// Says which points belong to the history of the store's local directory. Any other point comes
// from another copy of the store.
struct PointClaim {
  static constexpr std::string_view kKey = "!note:point";
  PointId last = {};  // the newest head that this directory has tried to upload
  uint64_t base = 0;  // the number of the point that this directory was rebuilt from

  [[nodiscard]] bool covers(PointId id) const {
    return id.number <= (id.owner == last.owner ? last.number : base);
  }
  static Result<PointClaim> load(Kv& kv);
  // Durable after the next sync of `kv`.
  Result<void> store(Kv& kv) const;
};

// The number of the last point that this directory has seen whole in the bucket, or 0.
struct LastWholePoint {
  static constexpr std::string_view kKey = "!note:point.whole";
  static Result<uint64_t> load(Kv& kv);
  // Durable after the next sync of `kv`.
  static Result<void> store(Kv& kv, uint64_t number);
};

using PointDigest = std::array<uint8_t, 32>;

struct PointPart {
  uint64_t tag = 0;    // random
  uint64_t bytes = 0;  // of the object
  PointDigest digest = {};

  [[nodiscard]] std::string name() const;
};

struct PointHead {
  WallNs takenNs = 0;
  std::vector<PointPart> parts = {};
};

void appendPointRecord(Encoder& part, std::string_view key, std::string_view value);
// Returns false if the part is malformed.
bool decodePointRecords(std::string_view part, KvBatch& into);

// Adds and checks digests. With the secret of an encrypted store, it also encrypts and decrypts.
class PointCodec {
 public:
  explicit PointCodec(const std::optional<Secret>& secret);

  [[nodiscard]] PointDigest digest(std::string_view plain) const;
  [[nodiscard]] std::string seal(std::string_view plain) const;
  // Returns nullopt if the bytes are damaged.
  [[nodiscard]] std::optional<std::string> unseal(std::string_view sealed) const;

  [[nodiscard]] std::string encodeHead(const Superblock& superblock, const PointHead& head) const;
  // The object of a head begins with a superblock, which this function skips. Errors, without a
  // message: kCorrupt, kVersion.
  [[nodiscard]] Result<PointHead> decodeHead(std::string_view object) const;

 private:
  [[nodiscard]] std::string crypt(const PointDigest& digest, std::string_view text) const;

  Secret digestKey_ = {};
  std::optional<Secret> cipherKey_;
};

}  // namespace cairn::osd

// The store's LevelDB: keys, values, and a write-behind buffer. Because of the buffer, a key that
// changes often is written only once per flush. The changes of a mutation can safely wait in the
// buffer, because the store's write-ahead log has already made them durable. Reads see the buffered
// changes. One reactor thread.
//
// Errors: kIo and kCorrupt from the database. After a write to the database has failed, the
// database is incomplete. So every later call that needs the database fails too.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/base/uuid.h"
#include "common/kv/kv.h"
#include "common/wal/ring_log.h"
#include "osd/store.h"
#include "osd/store/layout.h"

namespace cairn::osd {

// Computes one CRC over `key` and `body`, and appends it to `body`. LevelDB's own checksums
// cover only its blocks.
void sealValue(std::string_view key, std::string& body);
// Returns the body of a sealed value; nullopt if the CRC does not match.
std::optional<std::string_view> unsealValue(std::string_view key, std::string_view value);

// The header of a chunk. Also used as the tombstone of a removed chunk; `blocks` is then 0.
struct ChunkHeader {
  GroupId group;
  ChunkVersion version;
  uint32_t blocks = 0;  // the number of written or reserved blocks
  bool operator==(const ChunkHeader&) const = default;

  [[nodiscard]] std::string encode(std::string_view key) const;
  static std::optional<ChunkHeader> decode(std::string_view key, std::string_view value);
};

// The *history index* lists the last change of each chunk, by placement group (history.h).
// ChangeFlags is the value of one entry of that index. The entry's group, version and chunk are in
// the entry's key (keys::ChangeKey).
struct ChangeFlags {
  bool removed = false;

  [[nodiscard]] std::string encode(std::string_view key) const;
  static std::optional<ChangeFlags> decode(std::string_view key, std::string_view value);
};

std::string encodeGroupState(std::string_view key, const GroupState& state);
std::optional<GroupState> decodeGroupState(std::string_view key, std::string_view value);

// Identifies the store and cluster that the database belongs to.
struct StoreIdentity {
  Uuid store;
  Uuid cluster;

  [[nodiscard]] std::string encode() const;
  static std::optional<StoreIdentity> decode(std::string_view value);
};

namespace keys {
inline constexpr std::string_view kIdentity = "!identity";
inline constexpr std::string_view kApplied = "!applied";  // Lsn of the newest applied record
inline constexpr std::string_view kOsdId = "!osd";
inline std::string note(std::string_view name) {
  return "!note:" + std::string(name);
}
inline constexpr char kChunkPrefix = 'c';
inline constexpr char kGroupPrefix = 'g';
inline constexpr char kChangePrefix = 'i';
inline constexpr char kRemovedPrefix = 'r';
// These three are used by osd/bucket/segment_records.h.
inline constexpr char kObjectPrefix = 'o';
inline constexpr char kSpooledPrefix = 's';
inline constexpr char kGarbagePrefix = 'x';

// In group() and ChunkKey::group, "group" means an *extent group*, not a placement group. An extent
// group is a database entry that describes kGroupBlocks blocks of a chunk. A chunk's header and its
// extent groups are read together, so the header's key sorts directly before the keys of the extent
// groups.
std::string header(ChunkId chunk);
std::string group(ChunkId chunk, uint32_t group);
struct ChunkKey {
  ChunkId chunk;
  std::optional<uint32_t> group;  // nullopt for the header
};
// Returns nullopt if `key` is neither a header's key nor an extent group's key.
std::optional<ChunkKey> parse(std::string_view key);

// The tombstone of a removed chunk.
std::string removed(ChunkId chunk);
std::optional<ChunkId> parseRemoved(std::string_view key);
// The state of a placement group.
std::string groupState(GroupId group);
std::optional<GroupId> parseGroupState(std::string_view key);
// In the history index, the keys of one placement group share a prefix of kChangeGroupBytes bytes.
// Within the group they sort by version.
inline constexpr size_t kChangeGroupBytes = 9;
std::string change(GroupId group, ChunkVersion version, ChunkId chunk);
struct ChangeKey {
  GroupId group;
  ChunkVersion version;
  ChunkId chunk;
};
std::optional<ChangeKey> parseChange(std::string_view key);
}  // namespace keys

class Metadata {
 public:
  explicit Metadata(std::unique_ptr<Kv> kv) : kv_(std::move(kv)) {}

  Result<std::optional<std::string>> get(std::string_view key);
  void put(std::string key, std::string value);
  // Like put(), but requires that the key is new: it is not in the buffer or in the database. If
  // del() deletes the key before the next flush, nothing is written to the database for this key.
  void putNew(std::string key, std::string value);
  void del(std::string key);
  // Visits keys in order from `from`, until `visit` returns false. `visit` must not modify the
  // metadata.
  using Visit = std::function<bool(std::string_view key, std::string_view value)>;
  Result<void> scan(std::string_view from, const Visit& visit);

  [[nodiscard]] size_t bufferedBytes() const { return bufferedBytes_; }
  // Writes the buffered changes to the database in one batch. The same batch stores `applied` under
  // keys::kApplied. The batch is not guaranteed to be durable before sync().
  Result<void> flush(Lsn applied);
  // The present contents of the database, without the buffer.
  std::unique_ptr<KvIterator> snapshot() { return kv_->iterate(); }
  // Bypasses the buffer. Durable when it completes.
  Task<Result<void>> putDurably(std::string key, std::string value);
  Task<Result<void>> sync();

 private:
  struct Buffered {
    std::optional<std::string> value;  // nullopt: deleted
    bool isNew = false;                // true if the database has nothing under the key
  };
  using Buffer = std::map<std::string, Buffered, std::less<>>;
  Result<void> alive() const;
  // The returned bool is true if the key was not in the buffer before.
  std::pair<Buffer::iterator, bool> change(std::string key, std::optional<std::string> value);

  std::unique_ptr<Kv> kv_;
  Buffer buffer_;
  size_t bufferedBytes_ = 0;
  std::optional<Error> failed_;
};

}  // namespace cairn::osd

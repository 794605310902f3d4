#include "mds/tiering/records.h"

#include <algorithm>
#include <utility>

#include "mds/state/codec.h"
#include "mds/state/keys.h"
#include "mds/state/state.h"

namespace cairn::mds {
namespace {

constexpr uint8_t kPolicyVersion = 1, kSwitchedVersion = 1;

std::string numberedKey(std::string_view prefix, uint64_t number) {
  std::string key(prefix);
  for (int shift = 56; shift >= 0; shift -= 8) key.push_back(static_cast<char>(number >> shift));
  return key;
}

Duration decodeAge(Decoder& in) {
  const uint64_t ms = in.varint();
  if (std::cmp_greater(ms, tiering::kLongestAge / 1ms)) in.fail();
  return in.failed() ? Duration() : static_cast<int64_t>(ms) * Duration(1ms);
}

Result<Switched> decodeSwitched(std::string_view key, std::string_view value) {
  Decoder in(value);
  const uint8_t version = in.u8();
  const ChunkId copy(keys::be64(key, keys::kSwitches.size()));
  const Switched switched{InodeId(in.varint()),
                          ChunkId(in.varint()),
                          {in.varint32(), copy, PoolId(in.varint32()), in.u8() != 0}};
  if (version == kSwitchedVersion && in.done()) return switched;
  return fail(version > kSwitchedVersion ? Errc::kVersion : Errc::kCorrupt,
              "record " + keys::text(key) + " is damaged, or newer than this program");
}

}  // namespace

std::string keys::policy(InodeId ino) {
  return numberedKey(kPolicies, ino.value);
}

std::string keys::lent(ChunkId chunk) {
  return numberedKey(kLentChunks, chunk.value);
}

std::string keys::switched(ChunkId copy) {
  return numberedKey(kSwitches, copy.value);
}

std::string encodeSwitched(const Switched& switched) {
  const auto& [ino, from, to] = switched;
  Encoder out;
  out.u8(kSwitchedVersion).varint(ino.value).varint(from.value).varint(to.index);
  return out.varint(to.pool.value).u8(to.written ? 1 : 0).take();
}

std::string encodePolicy(const tiering::Policy& policy) {
  const auto& [ino, rule, pin] = policy;
  Encoder out;
  out.u8(kPolicyVersion).varint(rule.stages.size());
  for (const tiering::Stage& s : rule.stages)
    out.varint(s.pool.value).varint(s.after / 1ms).u8(s.byMtime ? 1 : 0).varint(s.largerBytes);
  if (rule) {
    out.u8(rule.highPercent).u8(rule.lowPercent).u8(rule.overflow ? 1 : 0);
    out.u8(rule.heatReads).varint(rule.heatPeriod / 1ms);
  }
  out.varint(pin.pool.value);
  if (pin.pool) out.fixed64(static_cast<uint64_t>(pin.untilNs)).u8(pin.byHeat ? 1 : 0);
  return out.take();
}

Result<tiering::Policy> decodePolicy(std::string_view key, std::string_view value) {
  Decoder in(value);
  const uint8_t version = in.u8();
  if (version > kPolicyVersion)
    return fail(Errc::kVersion,
                "record " + keys::text(key) + " is newer than this program; use a newer cairn-mds");
  tiering::Policy policy;
  auto& [ino, rule, pin] = policy;
  ino = InodeId(keys::be64(key, keys::kPolicies.size()));
  for (uint64_t n = in.varint(); n > 0 && !in.failed(); --n)
    rule.stages.push_back({PoolId(in.varint32()), decodeAge(in), in.u8() != 0, in.varint()});
  if (rule) {
    rule.highPercent = in.u8();
    rule.lowPercent = in.u8();
    rule.overflow = in.u8() != 0;
    rule.heatReads = in.u8();
    rule.heatPeriod = decodeAge(in);
  }
  pin.pool = PoolId(in.varint32());
  if (pin.pool) {
    pin.untilNs = static_cast<WallNs>(in.fixed64());
    pin.byHeat = in.u8() != 0;
  }
  if (version == 0 || !in.done() || (rule && !rule.check()))
    return fail(Errc::kCorrupt, "record " + keys::text(key) + " is damaged");
  return policy;
}

Result<void> checkTierRecord(std::string_view key, std::string_view value) {
  if (key.starts_with(keys::kPolicies)) TRY(decodePolicy(key, value));
  if (key.starts_with(keys::kLentChunks)) TRY(decodeChunk(key, value));
  if (key.starts_with(keys::kSwitches)) TRY(decodeSwitched(key, value));
  if (key == keys::kTieringPause) TRY(decodePause(key, value));
  return {};
}

Result<tiering::Policy> TierRecords::policy(InodeId ino) {
  const std::string key = keys::policy(ino);
  auto value = state_.txn.get(key);
  TRY(value);
  if (!*value) return tiering::Policy{ino, {}, {}};
  return decodePolicy(key, **value);
}

Result<std::vector<tiering::Policy>> TierRecords::inherited(InodeId ino, InodeId directory) {
  std::vector<tiering::Policy> path;
  while (ino) {
    auto inode = state_.inode(ino);
    TRY(inode);
    if (!*inode || (*inode)->nlink == 0) break;
    auto own = policy(ino);
    TRY(own);
    if (*own) path.push_back(std::move(*own));
    if (ino == kRootInode) break;
    ino = (*inode)->parent ? (*inode)->parent : std::exchange(directory, {});
  }
  std::ranges::reverse(path);
  return path;
}

Result<void> TierRecords::eachPolicy(InodeId after,
                                     const std::function<bool(tiering::Policy)>& visit) {
  Result<void> failure;
  TRY(state_.txn.scan(keys::kPolicies, keys::policy(after) + '\0',
                      [&](std::string_view key, std::string_view value) {
                        auto policy = decodePolicy(key, value);
                        if (policy) return visit(std::move(*policy));
                        failure = fail(std::move(policy).error());
                        return false;
                      }));
  return failure;
}

Result<std::vector<KeyedChunk>> TierRecords::keptAt(InodeId ino, uint32_t index) {
  Result<std::vector<KeyedChunk>> found;
  if (state_.snapshots.all.empty()) return found;
  const std::string prefix = keys::versions(keys::chunk(ino, index));
  TRY(state_.txn.scan(prefix, prefix, [&](std::string_view key, std::string_view value) {
    if (auto chunk = decodeChunk(key, value))
      found->push_back({std::string(key), *chunk});
    else
      found = fail(std::move(chunk).error());
    return found.has_value();
  }));
  return found;
}

Result<std::optional<KeyedChunk>> TierRecords::keptAt(InodeId ino, uint32_t index, ChunkId id) {
  auto all = keptAt(ino, index);
  TRY(all);
  const auto it = std::ranges::find(*all, id, &KeyedChunk::id);
  return it == all->end() ? std::nullopt : std::optional(*it);
}

Result<bool> TierRecords::paused() {
  auto value = state_.txn.get(keys::kTieringPause);
  TRY(value);
  return value->has_value();
}

Result<std::vector<ChunkId>> TierRecords::lent() {
  std::vector<ChunkId> ids;
  TRY(state_.txn.scan(keys::kLentChunks, keys::kLentChunks,
                      [&](std::string_view key, std::string_view) {
                        ids.emplace_back(keys::be64(key, keys::kLentChunks.size()));
                        return true;
                      }));
  return ids;
}

Result<std::vector<Switched>> TierRecords::unjournaled() {
  Result<std::vector<Switched>> all;
  TRY(state_.txn.scan(keys::kSwitches, keys::kSwitches,
                      [&](std::string_view key, std::string_view value) {
                        if (auto one = decodeSwitched(key, value))
                          all->push_back(*one);
                        else
                          all = fail(std::move(one).error());
                        return all.has_value();
                      }));
  return all;
}

Result<ChunkId> TierRecords::settledBelow() {
  auto ids = lent();
  TRY(ids);
  return ids->empty() ? ChunkId(state_.counters.nextChunk) : ids->front();
}

}  // namespace cairn::mds

#include "osd/bucket/segment_records.h"

#include "osd/store/metadata.h"

namespace cairn::osd {

namespace {

std::string segmentKey(char prefix, SegmentId segment) {
  Encoder key;
  key.put(static_cast<uint8_t>(prefix));
  key.putBigEndian(segment);
  return std::move(key.out());
}

std::string garbageKey(ObjectId id) {
  Encoder tag;
  tag.putBigEndian(id.tag);
  return segmentKey(keys::kGarbagePrefix, id.segment) + tag.out();
}

// All three kinds of record have this value. `number` is a tag or a slot.
struct SegmentValue {
  uint64_t number = 0;
  BlockMask blocks = {};
};

std::string encodeSegmentValue(const std::string& key, const SegmentValue& value) {
  Encoder out;
  out.put(value.number);
  for (uint32_t at = 0; at < kSegmentBlocks; at += 64)
    out.put<uint64_t>((value.blocks >> at & blockMaskOf(0, 64)).to_ullong());
  sealValue(key, out.out());
  return std::move(out.out());
}

void putSegmentValue(KvBatch& batch, const std::string& key, const SegmentValue& value) {
  batch.put(key, encodeSegmentValue(key, value));
}

Result<SegmentValue> decodeSegmentValue(std::string_view key, std::string_view sealed) {
  Decoder in(unsealValue(key, sealed).value_or(""));
  SegmentValue value{in.get<uint64_t>()};
  for (uint32_t at = 0; at < kSegmentBlocks; at += 64)
    value.blocks |= BlockMask(in.get<uint64_t>()) << at;
  if (in.finished()) return value;
  return fail(Errc::kCorrupt, "a record about the bucket is damaged in the store's metadata");
}

Result<void> scanSegments(Kv& kv, char prefix,
                          const std::function<void(SegmentId, const SegmentValue&)>& visit) {
  const auto it = kv.iterate();
  for (it->seek({&prefix, 1}); it->valid() && it->key().starts_with(prefix); it->next()) {
    auto value = decodeSegmentValue(it->key(), it->value());
    TRY(value);
    visit(Decoder(it->key().substr(1)).getBigEndian<uint64_t>(), *value);
  }
  return it->status();
}

}  // namespace

Result<SegmentObject> SegmentRecords::object(SegmentId segment) {
  const std::string key = segmentKey(keys::kObjectPrefix, segment);
  auto stored = kv_.get(key);
  if (!stored && stored.error().code == Errc::kNotFound) return SegmentObject();
  TRY(stored);
  auto value = decodeSegmentValue(key, *stored);
  TRY(value);
  return SegmentObject{value->number, value->blocks};
}

Result<void> SegmentRecords::forEachObject(
    const std::function<void(SegmentId, const SegmentObject&)>& visit) {
  return scanSegments(kv_, keys::kObjectPrefix, [&](SegmentId segment, const SegmentValue& value) {
    visit(segment, {value.number, value.blocks});
  });
}

std::pair<std::string, std::string> SegmentRecords::encodeObject(SegmentId segment,
                                                                 const SegmentObject& object) {
  const std::string key = segmentKey(keys::kObjectPrefix, segment);
  return {key, object.tag == 0 ? "" : encodeSegmentValue(key, {object.tag, object.blocks})};
}

Result<void> SegmentRecords::replaceObject(SegmentId segment, const SegmentObject& old,
                                           const SegmentObject& fresh) {
  KvBatch batch;
  if (old.tag != 0) putSegmentValue(batch, garbageKey({segment, old.tag}), {old.tag});
  if (fresh.tag != 0) {
    putSegmentValue(batch, segmentKey(keys::kObjectPrefix, segment), {fresh.tag, fresh.blocks});
    batch.del(garbageKey({segment, fresh.tag}));
  } else {
    batch.del(segmentKey(keys::kObjectPrefix, segment));
  }
  return kv_.write(batch);
}

Result<std::vector<ObjectId>> SegmentRecords::garbage() {
  std::vector<ObjectId> all;
  TRY(scanSegments(kv_, keys::kGarbagePrefix, [&](SegmentId segment, const SegmentValue& value) {
    all.push_back({segment, value.number});
  }));
  return all;
}

Result<void> SegmentRecords::addGarbage(ObjectId id) {
  KvBatch batch;
  putSegmentValue(batch, garbageKey(id), {id.tag});
  return kv_.write(batch);
}

Result<void> SegmentRecords::forgetGarbage(ObjectId id) {
  KvBatch batch;
  batch.del(garbageKey(id));
  return kv_.write(batch);
}

Result<SegmentRecords::SpooledSegments> SegmentRecords::spooled() {
  SpooledSegments all;
  TRY(scanSegments(kv_, keys::kSpooledPrefix, [&](SegmentId segment, const SegmentValue& value) {
    all[segment] = {static_cast<uint32_t>(value.number), value.blocks};
  }));
  return all;
}

Result<void> SegmentRecords::updateSpooled(const SpooledSegments& changes) {
  KvBatch batch;
  for (const auto& [segment, spooled] : changes) {
    const std::string key = segmentKey(keys::kSpooledPrefix, segment);
    if (spooled.blocks.any())
      putSegmentValue(batch, key, {spooled.slot, spooled.blocks});
    else
      batch.del(key);
  }
  return kv_.write(batch);
}

}  // namespace cairn::osd

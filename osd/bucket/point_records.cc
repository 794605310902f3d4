#include "osd/bucket/point_records.h"

#include "common/cluster/mix64.h"
#include "osd/bucket/point_format.h"
#include "osd/store/metadata.h"

namespace cairn::osd {

namespace {

constexpr size_t kLargestPart = 8;  // times the average

// A rebuilt store has an empty log and spool, and finds its garbage by listing the bucket.
bool describesDirectory(std::string_view key) {
  return key == keys::kApplied || key == PointClaim::kKey || key == LastWholePoint::kKey ||
         key.starts_with(keys::kSpooledPrefix) || key.starts_with(keys::kGarbagePrefix);
}

}  // namespace

PointRecords::PointRecords(std::unique_ptr<KvIterator> chunks, std::unique_ptr<KvIterator> segments,
                           const std::map<SegmentId, SegmentObject>& uploaded, size_t partBytes)
    : chunks_(std::move(chunks)), segments_(std::move(segments)), partBytes_(partBytes) {
  for (const auto& [segment, object] : uploaded)
    uploaded_.insert(SegmentRecords::encodeObject(segment, object));
  chunks_->seek("");
  segments_->seek({&keys::kObjectPrefix, 1});
}

// The record itself decides whether it ends a part. So a change does not shift the other parts.
void PointRecords::add(std::string_view key, std::string_view value) {
  appendPointRecord(part_, key, value);
  full_ = mix64(crc32c(bytesOf(key))) % partBytes_ < key.size() + value.size() ||
          part_.out().size() >= kLargestPart * partBytes_;
}

Result<std::string> PointRecords::nextPart() {
  for (full_ = false; !full_ && chunks_->valid(); chunks_->next())
    if (!chunks_->key().starts_with(keys::kObjectPrefix) && !describesDirectory(chunks_->key()))
      add(chunks_->key(), chunks_->value());
  TRY(chunks_->status());
  for (; !full_ && segments_->valid() && segments_->key().starts_with(keys::kObjectPrefix);
       segments_->next())
    if (!uploaded_.contains(segments_->key())) add(segments_->key(), segments_->value());
  TRY(segments_->status());
  for (auto it = uploaded_.begin(); !full_ && it != uploaded_.end(); it = uploaded_.erase(it))
    if (!it->second.empty()) add(it->first, it->second);
  return std::exchange(part_.out(), {});
}

}  // namespace cairn::osd

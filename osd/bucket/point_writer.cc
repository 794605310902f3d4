#include "osd/bucket/point_writer.h"

#include "osd/bucket/point_reader.h"

namespace cairn::osd {

Task<Result<void>> PointWriter::checkHeads() {
  auto claim = PointClaim::load(kv_);
  CO_TRY(claim);
  auto heads = co_await listHeads(bucket_);
  CO_TRY(heads);
  heads_ = std::move(*heads);
  for (const auto& [name, bytes] : heads_)
    if (!claim->covers(*PointId::parse(name)))
      co_return fail(Errc::kStale,
                     "this copy of the store is outdated: another copy has saved " + bucket_.url() +
                         name +
                         "; use that copy, or move this directory away and rebuild it "
                         "(cairn-cloud(7))");
  // An upload would take the newer objects for lost, and replace them without their blocks.
  auto whole = LastWholePoint::load(kv_);
  CO_TRY(whole);
  if (!heads_.empty() && PointId::parse(heads_.rbegin()->first)->number < *whole)
    co_return fail(Errc::kStale,
                   bucket_.url() +
                       " is an old copy of this store's objects; correct osd.bucket. If no newer "
                       "copy is left, move this directory away and rebuild it (cairn-cloud(7))");
  co_return {};
}

Task<Result<void>> PointWriter::save(PointRecords& records, Superblock superblock, WallNs takenNs) {
  if (parts_.empty()) co_await loadParts();
  auto stored = co_await bucket_.sizes(kPartPrefix);
  CO_TRY(stored);
  // A part that the bucket has lost is uploaded again.
  std::erase_if(parts_, [&](const auto& known) {
    const auto it = stored->find(known.second.name());
    return it == stored->end() || it->second != known.second.bytes;
  });
  auto parts = co_await uploadParts(records);
  CO_TRY(parts);
  CO_TRY(co_await checkHeads());  // the uploads may have taken long enough for a rebuild
  auto id = co_await uploadHead(codec_.encodeHead(superblock, {takenNs, *parts}));
  CO_TRY(id);

  keepOnly(*parts);
  for (const PointPart& part : *parts) stored->erase(part.name());
  leftovers_.clear();
  for (const auto& [name, bytes] : *stored) leftovers_.push_back(name);
  for (const auto& [name, bytes] : heads_)
    if (name != id->name()) leftovers_.push_back(name);
  co_return {};
}

// If the newest head is unreadable, the next point uploads all its parts.
Task<void> PointWriter::loadParts() {
  if (heads_.empty()) co_return;
  auto object = co_await bucket_.getWhole(heads_.rbegin()->first, heads_.rbegin()->second);
  if (!object) co_return;
  if (auto head = codec_.decodeHead(*object)) keepOnly(head->parts);
}

void PointWriter::keepOnly(const std::vector<PointPart>& parts) {
  parts_.clear();
  for (const PointPart& part : parts) parts_[part.digest] = part;
}

Task<Result<std::vector<PointPart>>> PointWriter::uploadParts(PointRecords& records) {
  std::vector<PointPart> parts;
  while (!bucket_.canceled()) {
    Result<std::string> bytes;
    PointDigest digest;
    co_await offloaded(env_.reactor, [&] {
      bytes = records.nextPart();
      if (bytes) digest = codec_.digest(*bytes);
    });
    CO_TRY(bytes);
    if (bytes->empty()) co_return parts;
    if (!parts_.contains(digest)) {
      co_await offloaded(env_.reactor, [&] { bytes = codec_.seal(*bytes); });
      const PointPart part{env_.random.next(), bytes->size(), digest};
      CO_TRY(co_await bucket_.putWhole(part.name(), std::move(*bytes)));
      parts_[digest] = part;
    }
    parts.push_back(parts_[digest]);
  }
  co_return fail(Errc::kCanceled, "the OSD is stopping");
}

Task<Result<PointId>> PointWriter::uploadHead(std::string bytes) {
  auto claim = PointClaim::load(kv_);
  CO_TRY(claim);
  ++claim->last.number;
  CO_TRY(claim->store(kv_));
  CO_TRY(co_await kv_.sync());
  const std::string name = claim->last.name();
  CO_TRY(co_await bucket_.putWhole(name, std::move(bytes)));
  // If two copies save at once, at least one sees the other's head here, and withdraws.
  auto alone = co_await checkHeads();
  if (!alone && alone.error().code == Errc::kStale) (void)co_await bucket_.remove(name);
  CO_TRY(alone);
  if (!heads_.contains(name))
    co_return fail(Errc::kUnavailable, "the service does not list " + bucket_.url() + name);
  CO_TRY(LastWholePoint::store(kv_, claim->last.number));
  CO_TRY(co_await kv_.sync());
  co_return claim->last;
}

Task<void> PointWriter::removeLeftovers() {
  while (!leftovers_.empty()) {
    if (!co_await bucket_.remove(leftovers_.back())) break;
    leftovers_.pop_back();
  }
}

}  // namespace cairn::osd

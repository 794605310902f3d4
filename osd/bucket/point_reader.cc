#include "osd/bucket/point_reader.h"

#include "osd/bucket/segment_records.h"
#include "osd/store/metadata.h"

namespace cairn::osd {

Task<Result<Bucket::Sizes>> listHeads(Bucket& bucket) {
  auto heads = co_await bucket.sizes(kHeadPrefix);
  if (heads) std::erase_if(*heads, [](const auto& head) { return !PointId::parse(head.first); });
  co_return heads;
}

std::unexpected<Error> PointReader::unreadable(const std::string& name, const Error& why) const {
  const std::string object = bucket_.url() + name;
  if (why.code == Errc::kVersion)
    return fail(why.code, object + " has a newer format; use the cairn-osd that saved it");
  if (why.code == Errc::kNotFound || why.code == Errc::kCorrupt)
    return fail(Errc::kCorrupt,
                object + (why.code == Errc::kCorrupt ? " is damaged" : " is missing") +
                    ", and the recovery point needs it; restore that object, or replace the OSD");
  if (why.code != Errc::kUnavailable) return fail(why);
  return fail(why.code,
              why.message + "; check osd.bucket, the network, the service and the credentials");
}

// An older point is no substitute for a damaged one: the OSD may have removed its objects.
Task<Result<void>> PointReader::open() {
  auto heads = co_await listHeads(bucket_);
  if (!heads) co_return unreadable("", heads.error());
  if (heads->empty())
    co_return fail(Errc::kNotFound, bucket_.url() +
                                        " holds no recovery point; correct osd.bucket, or replace "
                                        "the OSD if it has never saved one");
  const auto& [name, bytes] = *heads->rbegin();
  id_ = *PointId::parse(name);
  auto object = co_await bucket_.getWhole(name, bytes);
  if (!object) co_return unreadable(name, object.error());
  if (object->size() < kBlockSize) co_return unreadable(name, Error(Errc::kCorrupt));
  auto superblock = decodeSuperblock(bytesOf(*object).first(kBlockSize), name);
  if (!superblock && superblock.error().code == Errc::kNotFound) superblock = fail(Errc::kCorrupt);
  if (!superblock) co_return unreadable(name, superblock.error());
  superblock_ = *superblock;
  if (superblock_.key) {
    auto secret = DiskKeys::unwrap(env_.diskKeys, *superblock_.key, bucket_.url() + name);
    CO_TRY(secret);
    secret_ = *secret;
  } else if (env_.diskKeys != nullptr) {
    co_return fail(Errc::kInvalid,
                   bucket_.url() + " holds a store without encryption; unset osd.disk_key");
  }
  auto head = PointCodec(secret_).decodeHead(*object);
  if (!head) co_return unreadable(name, head.error());
  head_ = std::move(*head);
  co_return {};
}

Task<Result<void>> PointReader::copyTo(Kv& kv) {
  const PointCodec codec(secret_);
  for (const PointPart& part : head_.parts) {
    auto object = co_await bucket_.getWhole(part.name(), part.bytes);
    if (!object) co_return unreadable(part.name(), object.error());
    const auto plain = codec.unseal(*object);
    KvBatch batch;
    if (!plain || codec.digest(*plain) != part.digest || !decodePointRecords(*plain, batch))
      co_return unreadable(part.name(), Error(Errc::kCorrupt));
    CO_TRY(kv.write(batch));
  }
  if (auto id = kv.get(keys::kOsdId)) osd_ = OsdId(Decoder(*id).get<uint32_t>());
  CO_TRY(co_await compareObjects(kv));
  const PointClaim claim{{id_.number, env_.random.next() | 1}, id_.number};
  CO_TRY(claim.store(kv));
  co_return co_await kv.sync();
}

Task<Result<void>> PointReader::compareObjects(Kv& kv) {
  SegmentRecords records(kv);
  CO_TRY(records.forEachObject([&](SegmentId, const SegmentObject&) { ++missing_; }));
  auto listed = co_await bucket_.list("", [&](const ListedObject& found) -> Result<void> {
    const auto id = bucket_.idOf(found.name);
    if (!id) return {};
    auto used = records.object(id->segment);
    TRY(used);
    if (used->tag != id->tag) return records.addGarbage(*id);
    if (found.bytes >= used->bytes()) --missing_;
    return {};
  });
  if (!listed && listed.error().retryable()) co_return unreadable("", listed.error());
  co_return listed;
}

}  // namespace cairn::osd

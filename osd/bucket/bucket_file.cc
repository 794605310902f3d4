#include "osd/bucket/bucket_file.h"

namespace cairn::osd {

namespace {

// The position of a byte offset of the file.
struct SegmentPosition {
  explicit SegmentPosition(uint64_t offset)
      : segment((offset - kHeadBytes) / kSegmentBytes),
        block(static_cast<uint32_t>((offset - kHeadBytes) % kSegmentBytes / kBlockSize)) {}
  [[nodiscard]] size_t bytesLeft() const { return kSegmentBytes - block * kBlockSize; }
  SegmentId segment;
  uint32_t block;
};

}  // namespace

BucketFile::BucketFile(Env& env, std::unique_ptr<File> local, const Superblock& layout,
                       const BucketOptions& options, Kv& kv, const std::optional<Secret>& secret)
    : env_(env),
      local_(std::move(local)),
      sizeBytes_(layout.sizeBytes),
      bucket_(env, *options.objects, layout.store),
      downloads_(env, bucket_),
      records_(kv),
      spool_(env.reactor, *local_, records_),
      uploader_(env, bucket_, records_, spool_, options.delay),
      points_(env, bucket_, kv, secret) {}

Task<Result<void>> BucketFile::open() {
  CO_TRY(spool_.load());
  auto found = co_await bucket_.findMarker();
  if (found) found = co_await points_.checkHeads();
  if (!found && found.error().code == Errc::kStale) found.error().code = Errc::kInvalid;
  if (found || found.error().retryable()) co_return {};
  if (found.error().code != Errc::kNotFound) co_return found;
  co_return fail(Errc::kInvalid, "the bucket does not hold this store: " + found.error().message +
                                     "; correct osd.bucket, or restore the objects");
}

Task<Result<void>> BucketFile::write(std::vector<Buffer> parts, uint64_t offset, bool durable) {
  if (offset < kHeadBytes) co_return co_await local_->write(std::move(parts), offset, durable);
  for (auto part = parts.begin(); part != parts.end();) {
    const SegmentPosition at(offset);
    const uint64_t from = offset;
    std::vector<Buffer> some;
    for (size_t left = at.bytesLeft(); left != 0 && part != parts.end();) {
      const size_t bytes = std::min(left, part->size());
      some.push_back(part->slice(0, bytes));
      *part = part->slice(bytes, part->size() - bytes);
      if (part->empty()) ++part;
      left -= bytes;
      offset += bytes;
    }
    const BlockMask blocks = blockMaskOf(at.block, (offset - from) / kBlockSize);
    co_await uploader_.beforeWrite(at.segment, blocks);
    CO_TRY(co_await spool_.write(at.segment, at.block, std::move(some)));
    uploader_.written(at.segment, blocks);
  }
  if (durable) co_return co_await sync();
  co_return {};
}

Task<Result<void>> BucketFile::read(Buffer into, uint64_t offset) {
  if (offset < kHeadBytes) co_return co_await local_->read(std::move(into), offset);
  std::vector<Task<Result<void>>> reads;
  for (size_t done = 0; done < into.size();) {
    const SegmentPosition at(offset + done);
    const size_t bytes = std::min(at.bytesLeft(), into.size() - done);
    reads.push_back(readSegment(at.segment, at.block, into.slice(done, bytes)));
    done += bytes;
  }
  CO_TRY(co_await whenAllSucceed(env_.reactor, std::move(reads)));
  co_return {};
}

Task<Result<void>> BucketFile::readSegment(SegmentId segment, uint32_t first, Buffer into) {
  Spool::Entry entry = spool_.entry(segment);
  const BlockMask wanted = blockMaskOf(first, into.size() / kBlockSize);
  const BlockMask remote = wanted & ~entry.blocks;
  if (remote != wanted) CO_TRY(co_await spool_.read(entry.slot, first, into));
  entry.slot.reset();  // a slow download must not keep the slot from writers
  if (remote.any()) co_return co_await download(segment, remote, first, into);
  co_return {};
}

Task<Result<void>> BucketFile::download(SegmentId segment, BlockMask wanted, uint32_t first,
                                        Buffer into) {
  auto end = static_cast<uint32_t>(first + into.size() / kBlockSize);
  // A truncated object may lack only blocks that a repair has put into the spool.
  while (!wanted[end - 1]) --end;
  const auto lost = [&](const std::string& why) {
    return fail(Errc::kIo,
                "segment " + std::to_string(segment) + " in " + bucket_.url() + " " + why);
  };
  auto object = records_.object(segment);
  CO_TRY(object);
  if ((wanted & ~object->blocks).any()) co_return lost("lacks the block");
  const uint64_t from = object->offsetOf(first);
  const size_t bytes = object->offsetOf(end) - from;
  auto got = co_await downloads_.read({segment, object->tag}, from, bytes);
  if (!got && got.error().code == Errc::kNotFound) {
    // The uploader may have replaced and removed the object during the request.
    auto current = records_.object(segment);
    CO_TRY(current);
    if (current->tag != object->tag) co_return co_await download(segment, wanted, first, into);
    got.error().code = Errc::kIo;
  }
  // Within a group, kUnavailable means that another member is gone, and gets that member excluded.
  if (!got && got.error().retryable()) got.error().code = Errc::kBusyTryLater;
  CO_TRY(got);
  if (got->size() != bytes) co_return lost("is truncated");
  const uint8_t* next = got->data();
  for (uint32_t block = first; block < end; ++block) {
    if (wanted[block]) std::memcpy(into.data() + (block - first) * kBlockSize, next, kBlockSize);
    if (object->blocks[block]) next += kBlockSize;
  }
  co_return {};
}

}  // namespace cairn::osd

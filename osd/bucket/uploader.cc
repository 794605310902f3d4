#include "osd/bucket/uploader.h"

#include <algorithm>

#include "common/crc/crc32c.h"
#include "common/logging/log.h"

namespace cairn::osd {

namespace {

constexpr size_t kUploadsAtOnce = 8;
constexpr size_t kRemovalsAtOnce = 4;
constexpr size_t kChecksAtOnce = 1024;  // bounds the time that the reactor spends in one round
constexpr Duration kBucketPause = 1s;
// A bad block in the spool holds up its segment and all recovery points for this long.
constexpr Duration kSpoolPatience = 10min;

constexpr const char* kStoredGauge = "osd_bucket_stored_bytes";
constexpr const char* kSpooledGauge = "osd_bucket_spooled_bytes";

// A tag begins with the checksum of its object; see FORMAT.md.
constexpr int kTagCrcShift = 32;

}  // namespace

Uploader::Uploader(Env& env, Bucket& bucket, SegmentRecords& records, Spool& spool, Duration delay)
    : env_(env),
      bucket_(bucket),
      records_(records),
      spool_(spool),
      delay_(delay),
      cut_(Cut()),
      cutMoved_(env.reactor),
      garbage_(env.reactor),
      wake_(env.reactor),
      stopped_(env.reactor),
      tasks_(env.reactor) {}

Result<void> Uploader::start(const Allocator& allocator) {
  allocator_ = &allocator;
  env_.log.info("the data is in a bucket", {{"prefix", bucket_.url()}});
  TRY(records_.forEachObject([&](SegmentId segment, const SegmentObject& object) {
    storedBytes_ += object.bytes();
    if (isWasteful(segment, object)) checkLater(segment);
  }));
  auto garbage = records_.garbage();
  TRY(garbage);
  held_.assign(garbage->begin(), garbage->end());
  env_.metrics.gauge(kStoredGauge, "Size of the objects in use",
                     [this] { return static_cast<double>(storedBytes_); });
  env_.metrics.gauge(kSpooledGauge, "Data that waits for its upload", [this] {
    uint64_t blocks = 0;
    for (const auto& [segment, entry] : spool_.entries()) blocks += entry.blocks.count();
    return static_cast<double>(blocks * kBlockSize);
  });
  tasks_.spawn(schedule());
  tasks_.spawn(probe());
  for (size_t i = 0; i < kRemovalsAtOnce; ++i) tasks_.spawn(removeGarbage());
  return {};
}

void Uploader::allowRemovals() {
  holding_ = false;
  release(held_.size());
}

void Uploader::release(size_t count) {
  for (; count > 0; --count, held_.pop_front()) garbage_.push(held_.front());
}

Task<void> Uploader::close() {
  stop(Error(Errc::kCanceled, "the store is closed"));
  co_await tasks_.join();
  env_.metrics.removeGauge(kStoredGauge);
  env_.metrics.removeGauge(kSpooledGauge);
}

void Uploader::stop(const Error& why) {
  if (stopped_.isSet()) return;
  if (why.code != Errc::kCanceled)
    alive_ = fail(Errc::kIo, "uploads have stopped: " + why.message +
                                 "; check the local disk, then start the daemon again");
  spool_.endWaits(alive_ ? why : alive_.error());
  failCut(why);
  garbage_.close();
  stopped_.set();
  wake_.set();
}

Task<void> Uploader::handle(Error error) {
  if (!error.retryable()) stop(error);
  co_await stopped_.waitFor(kBucketPause);
}

// ---- Cuts ----

void Uploader::beginCut() {
  cut_ = Cut{{}, held_.size()};
  for (const auto& [segment, entry] : spool_.entries()) uncut_[segment] = {usedBlocks(segment)};
  if (stopped_.isSet()) failCut(Error(Errc::kCanceled, "uploads have stopped"));
  wake_.set();
}

Task<Result<Uploader::Cut>> Uploader::finishCut() {
  while (!uncut_.empty()) co_await cutMoved_.wait();
  co_return std::move(cut_);
}

void Uploader::releaseGarbage(const Cut& cut) {
  release(cut.garbage);
}

Uploader::Uncut* Uploader::uncut(SegmentId segment) {
  const auto it = uncut_.find(segment);
  return it == uncut_.end() ? nullptr : &it->second;
}

Task<void> Uploader::beforeWrite(SegmentId segment, BlockMask blocks) {
  while (Uncut* waiting = uncut(segment)) {
    if (waiting->gathered || (waiting->needed & blocks).none()) break;
    waiting->urgent = true;
    co_await cutMoved_.wait();
  }
}

// An upload from before the cut is enough if it has missed no write: the segment has left the
// spool.
void Uploader::addToCut(SegmentId segment, const SegmentObject& object) {
  const Uncut* waiting = uncut(segment);
  if (waiting == nullptr || (!waiting->begun && spool_.entries().contains(segment))) return;
  cut_->uploaded[segment] = object;
  uncut_.erase(segment);
  cutMoved_.fire();
}

void Uploader::failCut(const Error& why) {
  if (uncut_.empty()) return;
  cut_ = fail(why);
  uncut_.clear();
  cutMoved_.fire();
}

// ---- Choosing segments ----

void Uploader::written(SegmentId segment, BlockMask blocks) {
  if (const auto bad = badSince_.find(segment); bad != badSince_.end()) {
    std::erase_if(bad->second, [&](const auto& block) { return blocks[block.first]; });
    if (bad->second.empty()) badSince_.erase(bad);
  }
  if (spool_.nearlyFull() || spool_.entry(segment).unsent.all()) wake_.set();
}

void Uploader::freed(PhysRun run) {
  const SegmentId last = (run.start + run.count - 1) / kSegmentBlocks;
  for (SegmentId segment = run.start / kSegmentBlocks; segment <= last; ++segment)
    checkLater(segment);
}

void Uploader::checkLater(SegmentId segment) {
  if (thinned_.insert(segment).second) checks_.emplace_back(env_.reactor.now() + delay_, segment);
}

BlockMask Uploader::usedBlocks(SegmentId segment) const {
  BlockMask free;
  for (const PhysRun& run : allocator_->freeRunsIn({segment * kSegmentBlocks, kSegmentBlocks}))
    free |= blockMaskOf(run.start % kSegmentBlocks, run.count);
  return ~free;
}

bool Uploader::isWasteful(SegmentId segment, const SegmentObject& object) const {
  return 2 * (object.blocks & usedBlocks(segment)).count() < object.blocks.count();
}

Task<void> Uploader::schedule() {
  while (!stopped_.isSet()) {
    wake_.reset();
    startUploads();
    startShrinking();
    co_await wake_.waitFor(std::min(delay_, kBucketPause));
  }
}

void Uploader::startUploads() {
  if (busy_.size() >= kUploadsAtOnce) return;
  std::vector<std::pair<TimePoint, SegmentId>> due;
  const TimePoint now = env_.reactor.now();
  for (const auto& [segment, entry] : spool_.entries()) {
    if (busy_.contains(segment)) continue;
    if (const Uncut* waiting = uncut(segment))
      due.emplace_back(waiting->urgent ? TimePoint::min() : TimePoint(), segment);
    else if (entry.writers == 0 &&
             (entry.unsent.all() || spool_.nearlyFull() || now - entry.touchedAt >= delay_))
      due.emplace_back(entry.touchedAt, segment);
  }
  const auto count = std::min(due.size(), kUploadsAtOnce - busy_.size());
  std::ranges::partial_sort(due, due.begin() + static_cast<ptrdiff_t>(count));
  for (size_t i = 0; i < count; ++i) launch(due[i].second);
}

void Uploader::startShrinking() {
  for (size_t i = 0; i < kChecksAtOnce && !checks_.empty() && busy_.size() < kUploadsAtOnce; ++i) {
    const auto [dueAt, segment] = checks_.front();
    if (dueAt > env_.reactor.now()) return;
    checks_.pop_front();
    thinned_.erase(segment);
    auto object = records_.object(segment);
    if (!object) return stop(object.error());
    if (busy_.contains(segment))
      checkLater(segment);
    else if (isWasteful(segment, *object))
      launch(segment);
  }
}

void Uploader::launch(SegmentId segment) {
  busy_.insert(segment);
  tasks_.spawn(work(segment));
}

Task<void> Uploader::work(SegmentId segment) {
  if (auto done = co_await replaceObject(segment); !done) {
    checkLater(segment);
    if (uncut(segment)) failCut(done.error());
    co_await handle(done.error());
  }
  busy_.erase(segment);
  wake_.set();
}

// ---- Replacing an object ----

Task<Result<void>> Uploader::replaceObject(SegmentId segment) {
  auto old = records_.object(segment);
  CO_TRY(old);
  auto image = co_await gather(segment, *old);
  CO_TRY(image);
  if (Uncut* waiting = uncut(segment); waiting && waiting->begun) {
    waiting->gathered = true;
    cutMoved_.fire();
  }
  SegmentObject& fresh = image->object;
  if (fresh.blocks.any()) {
    const uint64_t crc = crc32c(image->data.bytes());
    // The same bytes may be uploaded again, and must not get the name of an earlier object.
    do fresh.tag = crc << kTagCrcShift | static_cast<uint32_t>(env_.random.next()) | 1;
    while (fresh.tag == old->tag || std::ranges::contains(held_, ObjectId{segment, fresh.tag}));
    // The object counts as garbage until it is in use, so that a crash cannot leak it.
    CO_TRY(records_.addGarbage({segment, fresh.tag}));
    CO_TRY(co_await records_.sync());
    CO_TRY(co_await upload({segment, fresh.tag}, image->data));
  }
  CO_TRY(records_.replaceObject(segment, *old, fresh));
  storedBytes_ += fresh.bytes() - old->bytes();
  spool_.finishUpload(segment);
  if (!spool_.entries().contains(segment)) badSince_.erase(segment);
  addToCut(segment, fresh);
  CO_TRY(co_await spool_.sync());
  if (old->tag != 0) held_.push_back({segment, old->tag});
  if (!holding_) release(held_.size());
  co_return {};
}

// Every attempt has the same name and contents, so an attempt that takes effect late is harmless.
Task<Result<void>> Uploader::upload(ObjectId id, Buffer data) {
  while (true) {
    auto put = co_await bucket_.put(id, data);
    if (put) co_return put;
    failCut(put.error());
    co_await handle(put.error());
    if (stopped_.isSet()) co_return put;
  }
}

// An object that is damaged in the bucket, or is from an older release, does not match its tag. Two
// equal downloads then show its contents. The store's checksums still reveal the damaged blocks.
Task<Result<size_t>> Uploader::download(ObjectId id, Buffer into) {
  std::optional<uint32_t> previous;
  while (true) {
    auto got = co_await bucket_.get(id, 0, into);
    CO_TRY(got);
    const uint32_t crc = crc32c(into.bytes().first(*got));
    if (crc == id.tag >> kTagCrcShift || crc == previous) co_return got;
    if (std::exchange(previous, crc)) break;
  }
  env_.log.warning("two downloads of an object differ; check the network and the service",
                   {{"bucket", bucket_.url()}, {"segment", id.segment}});
  co_return fail(Errc::kUnavailable, "two downloads of an object differ");
}

Task<Result<Uploader::Image>> Uploader::gather(SegmentId segment, SegmentObject old) {
  const Spool::Entry entry = spool_.beginUpload(segment);
  BlockMask used = usedBlocks(segment);
  if (Uncut* waiting = uncut(segment)) {
    waiting->begun = true;
    used |= waiting->needed;
    checkLater(segment);  // some of these blocks may be free by now
  }
  // The spool comes first: its faults cause many attempts, and a download costs money.
  const Buffer data = env_.buffers.get(kSegmentBytes);
  auto spooled = co_await readSpooled(segment, used & entry.blocks, data);
  CO_TRY(spooled);
  BlockMask kept = used & old.blocks & ~entry.blocks;
  Buffer oldData;
  if (kept.any()) {
    oldData = env_.buffers.get(old.bytes());
    auto got = co_await download({segment, old.tag}, oldData);
    if (!got && got.error().code != Errc::kNotFound) co_return fail(got.error());
    if (got.value_or(0) < old.bytes()) {
      // An administrator may restore the object. Give it up only to get new data out of the spool.
      if (!entry.slot) co_return fail(Errc::kUnavailable, "the object is incomplete");
      if (got) {  // a proxy can shorten an answer
        auto listed = co_await bucket_.listedBytes({segment, old.tag});
        CO_TRY(listed);
        if (*listed > *got) co_return fail(Errc::kUnavailable, "the download was incomplete");
      }
      env_.log.error("an object in the bucket is missing or truncated, and is replaced",
                     {{"bucket", bucket_.url()}, {"segment", segment}});
      for (uint32_t block = 0; block < kSegmentBlocks; ++block)
        if (old.offsetOf(block) + kBlockSize > got.value_or(0)) kept.reset(block);
    }
  }
  const SegmentObject fresh{.blocks = kept | *spooled};
  // Close the gaps. A block only moves down, so it overwrites no block that is still needed.
  uint8_t* to = data.data();
  for (uint32_t block = 0; block < kSegmentBlocks; ++block) {
    if (!fresh.blocks[block]) continue;
    const uint8_t* from =
        kept[block] ? oldData.data() + old.offsetOf(block) : data.data() + block * kBlockSize;
    if (from != to) std::memcpy(to, from, kBlockSize);
    to += kBlockSize;
  }
  co_return Image{fresh, data.slice(0, fresh.bytes())};
}

Task<Result<BlockMask>> Uploader::readSpooled(SegmentId segment, BlockMask wanted, Buffer into) {
  auto bad = co_await spool_.readChecked(segment, wanted, into, env_.buffers);
  CO_TRY(bad);
  auto before = std::move(badSince_[segment]);
  badSince_.erase(segment);
  if (bad->none()) co_return wanted;
  const TimePoint now = env_.reactor.now();
  if (before.empty())
    env_.log.warning("blocks in the spool are unreadable or wrong, so their upload waits",
                     {{"segment", segment}, {"blocks", bad->count()}});
  bool lasting = true;
  for (uint32_t block = 0; block < kSegmentBlocks; ++block) {
    if (!bad->test(block)) continue;
    const TimePoint since = before.try_emplace(block, now).first->second;
    badSince_[segment][block] = since;
    if (now - since < kSpoolPatience) lasting = false;
  }
  if (!lasting) co_return fail(Errc::kUnavailable, "blocks in the spool are unreadable or wrong");
  env_.log.error("blocks in the spool stay unreadable or wrong, and are lost",
                 {{"segment", segment}, {"blocks", bad->count()}});
  lostBlocks_ = true;
  co_return wanted & ~*bad;
}

Result<void> Uploader::spoolHealth() const {
  if (lostBlocks_)
    return fail(Errc::kUnavailable,
                "has lost blocks in its spool; check its local disk, run cairn scrub start, and "
                "start the daemon again");
  if (badSince_.empty()) return {};
  return fail(Errc::kUnavailable, "cannot read blocks in its spool; check its local disk");
}

// ---- Other requests ----

Task<void> Uploader::removeGarbage() {
  while (const auto id = co_await garbage_.pop()) {
    if (stopped_.isSet()) break;
    auto removed = co_await bucket_.remove(*id);
    if (removed) removed = records_.forgetGarbage(*id);
    if (removed) continue;
    co_await handle(removed.error());
    garbage_.push(*id);
  }
}

// An OSD whose bucket fails may get no more reads, so no other request would notice the recovery.
Task<void> Uploader::probe() {
  while (!co_await stopped_.waitFor(kBucketPause)) co_await bucket_.probe();
}

}  // namespace cairn::osd

#include "tools/cairn/transfer/spool.h"

#include <fcntl.h>

#include <charconv>

#include "client/views/state_directory.h"
#include "common/base/codec.h"
#include "common/config/config.h"
#include "common/mirror/ledger_names.h"
#include "tools/cairn/transfer/applier.h"
#include "tools/cairn/transfer/checkpoints.h"

namespace cairn::tools::transfer {

namespace {

constexpr const char* kSpooledNote = "spooled";
constexpr std::string_view kSpoolPrefix = "stream.";

// A checkpoint of the spool.
struct Spooled {
  std::string token = {};
  uint64_t size = 0, checksum = 0;  // the checksum is that of the last frame
};

Task<Result<Spooled>> loadSpooled(Ledger& ledger) {
  auto note = co_await ledger.get(kSpooledNote);
  CO_TRY(note);
  codec::Decoder in(*note);
  const Spooled spooled{std::string(in.bytes()), in.varint(), in.fixed64()};
  co_return in.done() ? spooled : Spooled();
}

Task<Result<client::Attr>> findSpool(Ledger& ledger, bool create) {
  client::Filesystem& fs = ledger.site.fs;
  const std::string name = std::string(kSpoolPrefix) + ledgerName(ledger.dir.ino);
  auto all = co_await fs.lookup(kRootInode, kLedgers);
  CO_TRY(all);
  auto file = co_await fs.lookup(all->ino, name);
  if (!create || !failedWith(file, Errc::kNotFound)) co_return file;
  co_return co_await fs.mknod(all->ino, name, S_IFREG | 0600, 0, ownMaker());
}

Task<Result<void>> resizeSpool(Site& site, client::Attr file, uint64_t size) {
  CO_TRY(checkSession(site));
  if (file.size == size) co_return {};
  client::AttrChange change;
  change.size = size;
  change.caller = client::ownCaller();
  CO_TRY(co_await site.fs.setattr(file.ino, change));
  co_return {};
}

// Requires: `file` is empty.
Task<Result<void>> usePoolOf(Site& site, client::Attr file, InodeId dir) {
  auto attr = co_await site.fs.getattr(dir);
  CO_TRY(attr);
  if (file.pool == attr->pool) co_return {};
  co_return co_await choosePool(site, file.ino, attr->pool);
}

Task<Result<OpenFile>> openSpool(Ledger& ledger, uint64_t size) {
  Site& site = ledger.site;
  auto attr = co_await findSpool(ledger, true);
  CO_TRY(attr);
  CO_TRY(co_await resizeSpool(site, *attr, size));
  if (size == 0) CO_TRY(co_await usePoolOf(site, *attr, ledger.dir.ino));
  auto file = co_await site.fs.open(attr->ino, O_RDWR, false, client::ownCaller());
  CO_TRY(file);
  co_return file->handle;
}

// Encodes the steps anew, so that the parts of a resumed stream form one ordinary stream.
class SpoolWriter {
 public:
  SpoolWriter(Ledger& ledger, Spool& spool, const Spooled& from)
      : ledger_(ledger), spool_(spool), size_(from.size), resumable_(from.size != 0) {
    if (resumable_) encoder_.continueAfter(from.checksum);
  }

  Task<Result<void>> store(StreamInput& input) {
    if (!input.resumed) {
      CO_TRY(co_await put(input.snapshot));
      CO_TRY(co_await put(*input.base));
    }
    CO_TRY(co_await drainWithCheckpoints(site_, input, std::bind_front(&SpoolWriter::put, this),
                                         std::bind_front(&SpoolWriter::checkpoint, this),
                                         {.expendable = 2s}));
    CO_TRY(co_await put({.kind = Step::kEnd}));
    CO_TRY(co_await writeBuffer());
    CO_TRY(co_await site_.fs.flush(file_));
    if (input.resumed) CO_TRY(co_await verify());
    // The spool lies in the directory's pool, but outside of its quota.
    auto room = co_await site_.fs.statfs(client::lastKnownAttr(*file_).ino);
    CO_TRY(room);
    if (std::max(room->bytesFree, room->roomIfPurged) >= blockBytes_) co_return {};
    co_return fail(Errc::kNoSpace,
                   "the stream needs " + formatBytes(size_ + blockBytes_) + " of free space");
  }

  [[nodiscard]] bool resumable() const { return resumable_; }

 private:
  void noteResult(const Step& step) {
    if (step.kind == Step::kFinish) spool_.results[step.node] = step.stat;
    if (step.kind == Step::kWrite) blockBytes_ += roundUp(step.data.size(), kBlockSize);
  }

  Task<Result<void>> reread(Step step) {
    noteResult(step);
    co_return {};
  }

  Task<Result<void>> put(Step step) {
    noteResult(step);
    encoder_.append(step, buffer_);
    if (buffer_.size() < 256 * kKiB) co_return {};
    co_return co_await writeBuffer();
  }

  Task<Result<void>> writeBuffer() {
    CO_TRY(checkSession(site_));
    CO_TRY(co_await writeBytes(site_, file_, size_, buffer_));
    size_ += buffer_.size();
    buffer_.clear();
    co_return {};
  }

  Task<Result<void>> checkpoint(const ResumePoint& point) {
    CO_TRY(co_await writeBuffer());
    CO_TRY(co_await site_.fs.fsync(file_));
    resumable_ = true;
    co_return co_await ledger_.set(
        kSpooledNote,
        codec::Encoder().bytes(point.token()).varint(size_).fixed64(encoder_.checksum()).take());
  }

  Task<Result<void>> verify() {
    blockBytes_ = 0;
    StreamInput stored(site_, file_);
    auto whole = co_await stored.start();
    if (whole) whole = co_await stored.drain(std::bind_front(&SpoolWriter::reread, this));
    if (whole || site_.expired) co_return whole;
    resumable_ = false;
    co_return fail(whole.error().code,
                   "the part of the stream that was stored earlier has changed or is unreadable; "
                   "send the whole stream again");
  }

  Ledger& ledger_;
  Site& site_ = ledger_.site;
  Spool& spool_;
  const OpenFile& file_ = spool_.file;
  uint64_t size_;            // without `buffer_`
  uint64_t blockBytes_ = 0;  // the space that the writes will take
  bool resumable_;
  StreamEncoder encoder_{true};
  std::string buffer_;
};

}  // namespace

Task<Result<void>> withSpooled(Ledger& ledger, StreamInput& input, UseSpool use) {
  auto from = co_await loadSpooled(ledger);
  CO_TRY(from);
  CO_TRY(admitStream(input, from->token, ledger.dir.path));
  if (!input.resumed) {
    CO_TRY(co_await discardSpool(ledger));
    from = Spooled();
  }
  auto file = co_await openSpool(ledger, from->size);
  if (!file) co_return fail(errorAt(ledger.dir.path, file.error()));
  Spool spool{*file};
  SpoolWriter writer(ledger, spool, *from);
  auto done = co_await writer.store(input);
  if (done)
    done = co_await use(spool);
  else
    done = fail(errorAt(ledger.dir.path, done.error()));
  co_await ledger.site.fs.release(*file);
  // A full cluster needs the space for its rollback. The next receive repeats a failed discard.
  if (done || !writer.resumable() || done.error().outOfSpace()) (void)co_await discardSpool(ledger);
  co_return done;
}

Task<Result<std::string>> spoolToken(Ledger& ledger) {
  auto spooled = co_await loadSpooled(ledger);
  CO_TRY(spooled);
  co_return spooled->token;
}

// Empties the file but keeps it. If each receive removed its spool, they would pile up in a trash.
Task<Result<void>> discardSpool(Ledger& ledger) {
  auto token = co_await spoolToken(ledger);
  CO_TRY(token);
  if (!token->empty()) CO_TRY(co_await ledger.set(kSpooledNote, ""));
  auto file = co_await findSpool(ledger, false);
  if (failedWith(file, Errc::kNotFound)) co_return {};
  CO_TRY(file);
  CO_TRY(co_await resizeSpool(ledger.site, *file, 0));
  // The spool outlives the receiving directory. If the spool stayed in that directory's pool, the
  // pool could not be removed.
  co_return co_await usePoolOf(ledger.site, *file, kRootInode);
}

Task<Result<void>> discardOrphanedSpools(Site& site) {
  auto all = co_await site.fs.lookup(kRootInode, kLedgers);
  if (failedWith(all, Errc::kNotFound)) co_return {};
  CO_TRY(all);
  auto entries = co_await client::views::namesIn(site.fs, all->ino);
  CO_TRY(entries);
  for (const client::DirEntry& entry : *entries) {
    const std::string& name = entry.name;
    if (!name.starts_with(kSpoolPrefix)) continue;
    InodeId ino;
    std::from_chars(name.data() + kSpoolPrefix.size(), name.data() + name.size(), ino.value);
    auto file = co_await site.fs.getattr(entry.ino);
    CO_TRY(file);
    if (!ino || file->size == 0) continue;
    auto dir = co_await site.fs.getattr(ino);
    if (!failedWith(dir, Errc::kStale)) CO_TRY(dir);
    if (!dir || dir->nlink == 0) CO_TRY(co_await Ledger::hold(site, {name, ino}, discardSpool));
  }
  co_return {};
}

}  // namespace cairn::tools::transfer

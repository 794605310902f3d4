#include "tools/nbd/volume.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "client/core/throttle.h"
#include "common/base/data_version.h"
#include "common/base/text.h"
#include "common/logging/log.h"
#include "tools/nbd/owner.h"
#include "tools/nbd/uri.h"

namespace cairn::nbd {

namespace {
constexpr Duration kEndWithin = 30s;

Error mustNotResume(const std::string& file, const std::string& reason) {
  return Error{Errc::kStale,
               quotedName(file) + ": " + reason +
                   "; a guest on this host must not resume with it. Kill that guest. "
                   "Then, to start again with the current data: cairn volume export --take-over"};
}

// Bounds the shutdown, so that unreachable servers cannot keep the daemon from exiting.
Task<void> endInTime(client::Filesystem& fs, Event& ended) {
  if (!co_await ended.waitFor(kEndWithin)) co_await fs.abandon();
}
}  // namespace

Task<Result<client::Attr>> findFile(client::Filesystem& fs, std::string path) {
  auto at = co_await fs.getattr(fs.root());
  CO_TRY(at);
  for (size_t from = 0; from < path.size();) {
    const size_t slash = std::min(path.find('/', from), path.size());
    const std::string name = path.substr(from, slash - from);
    from = slash + 1;
    if (name.empty()) continue;
    at = co_await fs.lookup(at->ino, name);
    if (!at && at.error().code == Errc::kNotFound)
      co_return fail(Errc::kNotFound, quotedName(path) + ": there is no such file in the cluster");
    CO_TRY(at);
  }
  if (!S_ISREG(at->mode)) co_return fail(Errc::kInvalid, quotedName(path) + ": not a regular file");
  co_return at;
}

Volume::Volume(Env& env, VolumeOptions options)
    : env_(env), options_(std::move(options)), order_(env.reactor) {}

Volume::~Volume() = default;

Task<Result<std::unique_ptr<Volume>>> Volume::attach(Env& env, VolumeOptions options) {
  std::unique_ptr<Volume> volume(new Volume(env, std::move(options)));
  const VolumeOptions& o = volume->options_;
  const std::string session =
      "nbd:" + o.file + (o.uri.empty() ? "" : std::string(kBeforeUri) + o.uri);
  auto fs = co_await client::Filesystem::mount(
      env, o.filesystem, {session, o.host, static_cast<uint32_t>(::getpid())});
  CO_TRY(fs);
  volume->fs_ = std::move(*fs);
  volume->fs_->onSessionLost = [v = volume.get()] { v->lose(); };
  auto opened = co_await volume->open();
  if (!opened) {
    (void)co_await volume->detach();
    co_return fail(opened.error());
  }
  co_return volume;
}

Task<Result<void>> Volume::open() {
  auto file = co_await findFile(*fs_, options_.file);
  CO_TRY(file);
  ino_ = file->ino;
  auto opened = co_await fs_->open(ino_, options_.readOnly ? O_RDONLY : O_WRONLY | O_DIRECT, false,
                                   client::ownCaller());
  if (!opened) co_return failFor(options_.file, opened.error());
  handle_ = opened->handle;
  auto locked = co_await own(env_, *fs_, options_.filesystem.mds, ino_, handle_,
                             options_.shared || options_.readOnly);
  if (!locked) co_return failFor(options_.file, locked.error());
  // The wait for the lock can take seconds, in which its holder may change or remove the file.
  file = co_await findFile(*fs_, options_.file);
  CO_TRY(file);
  if (file->ino != ino_)
    co_return fail(Errc::kUnavailable,
                   quotedName(options_.file) + ": was replaced during the attach; try again");
  std::string reason = discontinuity(*file);
  if (!options_.readOnly) co_return co_await claim(std::move(reason));
  if (!reason.empty()) co_return fail(mustNotResume(options_.file, reason));
  co_return Result<void>{};
}

// Says why the file is not the disk that this process has served before. Empty if it is.
std::string Volume::discontinuity(const client::Attr& now) const {
  if (!options_.before) return "";
  if (now.ino != options_.before->ino) return "the file was replaced while it was exported";
  if (now.dataVersion < options_.before->dataVersion)
    return "older metadata was restored while the volume was exported, so it may lack writes";
  // A read-only export leaves no mark on the file, so claim() cannot protect its guest.
  if (options_.readOnly && !options_.shared && dataDiffers(*options_.before, now))
    return "the volume was written while this read-only export had lost its lock";
  return "";
}

// A guest that resumes after another machine has written would destroy that machine's data. Each
// machine that may write therefore records its id on the file, while it holds the lock.
// A `discontinuity` is recorded there too, so that it also stops the daemon's next automatic start.
Task<Result<void>> Volume::claim(std::string discontinuity) {
  auto last = co_await fs_->getxattr(ino_, kAttachedBy);
  if (!last && last.error().code != Errc::kNoAttribute) co_return fail(last.error());
  const std::string &me = options_.machine, &file = options_.file;
  const bool mine = last && last->substr(0, last->find(' ')) == me;
  if (last && !mine && !options_.takeOver) {
    const std::string rest = last->substr(last->find(' ') + 1);
    co_return fail(
        mustNotResume(file, last->starts_with(kNoMachine)
                                ? rest
                                : "host " + rest + " has attached the volume since this host did"));
  }
  if (!discontinuity.empty()) {
    auto marked = co_await fs_->setxattr(ino_, kAttachedBy, std::string(kNoMachine) + discontinuity,
                                         0, false);
    // Without the mark the daemon must not exit: its successor would serve the guest.
    if (!marked)
      co_return fail(Errc::kUnavailable,
                     quotedName(file) + ": " + discontinuity +
                         ", and that cannot be recorded: " + marked.error().text());
    co_return fail(mustNotResume(file, discontinuity));
  }
  if (mine) co_return Result<void>{};
  co_return co_await fs_->setxattr(ino_, kAttachedBy, me + " " + options_.host, 0, false);
}

void Volume::lose() {
  // A running read goes on in a new session, and shows the handle what other hosts have written.
  if (!lost_ && handle_) atLoss_ = client::lastKnownAttr(*handle_);
  lost_ = true;
  if (onLost) onLost();
}

Task<void> Volume::abandon() {
  lose();
  co_await fs_->abandon();
}

void Volume::liftLimits() {
  fs_->throttle().lift();
}

Task<Result<void>> Volume::detach() {
  Event ended(env_.reactor);
  TaskScope watch(env_.reactor);
  watch.spawn(endInTime(*fs_, ended));
  Result<void> closed;
  // The release counts the stored blocks only if nothing is left to commit.
  if (handle_ && !lost_) closed = co_await fs_->fsync(handle_);
  if (handle_) co_await fs_->release(std::exchange(handle_, nullptr));  // unlocks at the MDS
  auto flushed = co_await fs_->unmount();
  ended.set();
  co_await watch.join();
  co_return flushed ? closed : flushed;
}

Task<Result<uint64_t>> Volume::size() {
  auto attr = co_await fs_->getattr(ino_);
  CO_TRY(attr);
  co_return attr->size;
}

Task<Result<std::shared_ptr<client::Handle>>> Volume::openReader() {
  auto opened = co_await fs_->open(ino_, O_RDONLY, false, client::ownCaller());
  CO_TRY(opened);
  co_return opened->handle;
}

Task<void> Volume::closeReader(std::shared_ptr<client::Handle> reader) {
  return fs_->release(std::move(reader));
}

Task<Result<std::vector<Buffer>>> Volume::read(std::shared_ptr<client::Handle> reader,
                                               uint64_t offset, uint32_t length) {
  auto parts = co_await fs_->read(std::move(reader), offset, length, {.quiet = true});
  CO_TRY(parts);
  uint64_t got = 0;
  for (const Buffer& part : *parts) got += part.size();
  if (got != length) co_return fail(Errc::kIo, "the file was truncated while it was exported");
  co_return parts;
}

Task<Result<void>> Volume::write(uint64_t offset, Buffer data) {
  return fs_->write(handle_, offset, std::move(data));
}

Task<Result<void>> Volume::flush() {
  if (options_.readOnly) co_return Result<void>{};
  co_return co_await fs_->fdatasync(handle_);
}

Task<Result<void>> Volume::trim(uint64_t offset, uint32_t length) {
  const uint64_t from = roundUp(offset, kBlockSize), to = roundDown(offset + length, kBlockSize);
  if (from >= to) co_return Result<void>{};
  auto freed = co_await fs_->zeroRange(handle_, from, to - from, false);
  // Trimming a part of a shared stripe needs room. A trim is only advice, and a guest that waited
  // for that room would never send the trims that free some.
  if (!freed && freed.error().code == Errc::kNoSpace) co_return Result<void>{};
  co_return freed;
}

Task<Result<void>> Volume::zero(uint64_t offset, uint32_t length, bool keepSpace) {
  return fs_->zeroRange(handle_, offset, length, keepSpace);
}

Task<Result<std::vector<Extent>>> Volume::extents(std::shared_ptr<client::Handle> reader,
                                                  uint64_t offset, uint32_t length, bool one) {
  auto found = co_await fs_->dataRanges(std::move(reader), offset, length);
  CO_TRY(found);
  std::vector<Extent> out;
  uint64_t at = offset;
  auto until = [&](uint64_t to, bool hole) {
    if (to > at) out.push_back({static_cast<uint32_t>(to - at), hole});
    at = to;
  };
  for (const auto& [from, to] : found->data) {
    until(from, true);
    until(to, false);
  }
  until(found->end, true);
  if (one) out.resize(1);
  co_return out;
}

}  // namespace cairn::nbd

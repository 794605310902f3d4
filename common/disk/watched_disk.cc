#include "common/disk/watched_disk.h"

#include <algorithm>
#include <optional>

namespace cairn {

namespace {

// The costs on a slow hard disk: a random access, a durable operation, and the transfer rate.
constexpr Duration kSeek = 15ms, kDurable = 50ms;
constexpr uint64_t kBytesPerSec = 50'000'000;
constexpr Duration kLongestLook = 300ms;
constexpr int kForget = 5;

Duration worth(bool durable, uint64_t bytes) {
  return (durable ? kDurable : kSeek) + Duration(1s) * bytes / kBytesPerSec;
}

}  // namespace

class WatchedDisk::Watched final : public File {
 public:
  Watched(WatchedDisk& disk, std::unique_ptr<File> file) : disk_(disk), file_(std::move(file)) {
    disk_.files_.push_back(this);
  }
  ~Watched() override { disk_.files_.remove(this); }

  Task<Result<void>> read(Buffer into, uint64_t offset) override {
    const UnderWay underWay(disk_, disk_.totals_.reads, false, into.size());
    co_return counted(co_await file_->read(std::move(into), offset));
  }
  Task<Result<void>> write(std::vector<Buffer> parts, uint64_t offset, bool durable) override {
    uint64_t bytes = 0;
    for (const Buffer& part : parts) bytes += part.size();
    const UnderWay underWay(disk_, disk_.totals_.writes, durable, bytes);
    co_return counted(co_await file_->write(std::move(parts), offset, durable));
  }
  Task<Result<void>> sync() override {
    const UnderWay underWay(disk_, disk_.totals_.writes, true, 0);
    auto done = counted(co_await file_->sync());
    // A sync error is sticky: any caller's earlier writes may be lost, and the next sync would not
    // report that.
    if (!done && !failed_) failed_ = done.error();
    if (failed_) co_return fail(*failed_);
    co_return done;
  }
  // Not watched: a healthy device may take seconds for it.
  Task<Result<void>> discard(uint64_t offset, uint64_t bytes) override {
    return file_->discard(offset, bytes);
  }
  [[nodiscard]] uint64_t size() const override { return file_->size(); }

 private:
  Result<void> counted(Result<void> done) {
    if (!done && done.error().code == Errc::kIo) ++disk_.totals_.ioErrors;
    return done;
  }

  class UnderWay {
   public:
    UnderWay(WatchedDisk& disk, DiskTotals::Ops& ops, bool durable, uint64_t bytes)
        : disk_(disk), ops_(ops), bytes_(bytes), worth_(worth(durable, bytes)) {
      disk_.look();
      at_ = disk_.began_.insert(disk_.began_.end(), disk_.clock_.now());
    }
    UnderWay(const UnderWay&) = delete;
    UnderWay& operator=(const UnderWay&) = delete;
    ~UnderWay() {
      disk_.look();
      disk_.lost_ = std::max(Duration::zero(), disk_.lost_ - worth_);
      ++ops_.count;
      ops_.bytes += bytes_;
      ops_.latency += disk_.lookedAt_ - *at_;
      disk_.began_.erase(at_);
    }

   private:
    WatchedDisk& disk_;
    DiskTotals::Ops& ops_;
    const uint64_t bytes_;
    const Duration worth_;
    Began::iterator at_;
  };

  WatchedDisk& disk_;
  const std::unique_ptr<File> file_;
  std::optional<Error> failed_;  // the first sync error
};

void WatchedDisk::look() {
  const TimePoint now = clock_.now();
  const Duration since = std::min<Duration>(now - lookedAt_, kLongestLook);
  if (!began_.empty()) totals_.busy += since;
  if (oldest() > kSlow) {
    lost_ += since;
    slowAt_ = now;
  } else {
    lost_ = std::max(Duration::zero(), lost_ - since / kForget);
  }
  lookedAt_ = now;
}

Duration WatchedDisk::lost() {
  look();
  return lost_;
}

Task<Result<std::unique_ptr<File>>> WatchedDisk::open(std::string path, OpenOptions options) {
  auto file = co_await disk_.open(std::move(path), options);
  CO_TRY(file);
  co_return std::make_unique<Watched>(*this, std::move(*file));
}

Task<void> WatchedDisk::probe(Buffer into, uint64_t where) {
  if (files_.empty()) co_return;
  Watched& file = **std::ranges::max_element(files_, {}, &Watched::size);
  // Only the timing matters here. Errors are handled by the callers that need the data.
  if (const uint64_t blocks = file.size() / into.size(); blocks != 0)
    (void)co_await file.read(into, where % blocks * into.size());
  (void)co_await file.sync();
}

}  // namespace cairn

#include "common/disk/watched_disk.h"

#include <algorithm>
#include <map>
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
  Watched(WatchedDisk& disk, std::unique_ptr<File> file, Device device)
      : disk_(disk), file_(std::move(file)), device_(device) {
    disk_.files_.push_back(this);
  }
  ~Watched() override { disk_.files_.remove(this); }

  Task<Result<void>> read(Buffer into, uint64_t offset) override {
    const UnderWay underWay(disk_, device_, disk_.totals_.reads, false, into.size());
    co_return counted(co_await file_->read(std::move(into), offset));
  }
  Task<Result<void>> write(std::vector<Buffer> parts, uint64_t offset, bool durable) override {
    uint64_t bytes = 0;
    for (const Buffer& part : parts) bytes += part.size();
    const UnderWay underWay(disk_, device_, disk_.totals_.writes, durable, bytes);
    co_return counted(co_await file_->write(std::move(parts), offset, durable));
  }
  Task<Result<void>> sync() override {
    const UnderWay underWay(disk_, device_, disk_.totals_.writes, true, 0);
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
  [[nodiscard]] Device device() const { return device_; }

 private:
  Result<void> counted(Result<void> done) {
    if (!done && done.error().code == Errc::kIo) ++disk_.totals_.ioErrors;
    return done;
  }

  class UnderWay {
   public:
    UnderWay(WatchedDisk& disk, Device device, DiskTotals::Ops& ops, bool durable, uint64_t bytes)
        : disk_(disk),
          ops_(ops),
          bytes_(bytes),
          worth_(worth(durable, bytes)),
          onMain_(device == disk.main_) {
      disk_.look();
      at_ = disk_.began_.insert(disk_.began_.end(), {disk_.lookedAt_, device});
      if (onMain_) ++disk_.mainInFlight_;
    }
    UnderWay(const UnderWay&) = delete;
    UnderWay& operator=(const UnderWay&) = delete;
    ~UnderWay() {
      disk_.look();
      if (at_->device == disk_.blamed_)
        disk_.lost_ = std::max(Duration::zero(), disk_.lost_ - worth_);
      if (onMain_) {
        --disk_.mainInFlight_;
        ++ops_.count;
        ops_.bytes += bytes_;
        ops_.latency += disk_.lookedAt_ - at_->at;
      }
      disk_.began_.erase(at_);
    }

   private:
    WatchedDisk& disk_;
    DiskTotals::Ops& ops_;
    const uint64_t bytes_;
    const Duration worth_;
    const bool onMain_;
    Began::iterator at_;
  };

  WatchedDisk& disk_;
  const std::unique_ptr<File> file_;
  const Device device_;
  std::optional<Error> failed_;  // the first sync error
};

void WatchedDisk::look() {
  const TimePoint now = clock_.now();
  const Duration since = std::min<Duration>(now - lookedAt_, kLongestLook);
  if (mainInFlight_ != 0) totals_.busy += since;
  if (oldest() > kSlow) {
    lost_ += since;
    blamed_ = began_.front().device;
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
  const Device device = std::hash<std::string>()(path.substr(0, path.rfind('/') + 1));
  auto file = co_await disk_.open(std::move(path), options);
  CO_TRY(file);
  if ((*file)->size() > largestBytes_) {
    largestBytes_ = (*file)->size();
    main_ = device;
  }
  co_return std::make_unique<Watched>(*this, std::move(*file), device);
}

Task<void> WatchedDisk::probe(Buffer into, uint64_t where) {
  std::map<Device, Watched*> largest;
  for (Watched* file : files_)
    if (Watched*& best = largest[file->device()]; !best || file->size() > best->size()) best = file;
  for (const auto& [device, file] : largest) {
    // Only the timing matters here. Errors are handled by the callers that need the data.
    if (const uint64_t blocks = file->size() / into.size(); blocks != 0)
      (void)co_await file->read(into, where % blocks * into.size());
    (void)co_await file->sync();
  }
}

}  // namespace cairn

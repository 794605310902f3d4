#include "client/views/draft.h"

#include <cstring>

namespace cairn::client::views {

Result<void> checkDraftBytes(uint64_t totalBytes) {
  if (totalBytes <= 1 * kGiB) return {};
  return fail(Errc::kNoSpace,
              "the mount holds 1 GiB of files that are open for writing: close some");
}

Draft::Draft(Reactor& reactor, const OpenRequest& request, Kind kind, uint64_t limitBytes,
             std::string bytes)
    : kind_(kind),
      limitBytes_(limitBytes),
      synchronous_((request.flags & O_DSYNC) != 0),
      mountBytes_(request.draftBytes),
      busy_(reactor),
      bytes_(std::move(bytes)),
      unsaved_(!request.item || (request.flags & O_TRUNC) != 0) {
  *mountBytes_ += bytes_.size();
  if (kind == Kind::kStream || (request.flags & O_TRUNC) == 0) appendedFrom_ = bytes_.size();
}

Draft::~Draft() {
  dropBytes();
}

void Draft::dropBytes() {
  *mountBytes_ -= bytes_.size();
  std::string().swap(bytes_);
}

std::optional<uint64_t> Draft::ownSize() const {
  if (kind_ == Kind::kStream) return std::nullopt;
  return bytes_.size();
}

Task<Result<std::string>> Draft::read(uint64_t offset, uint32_t length) {
  if (kind_ == Kind::kStream) co_return fail(Errc::kInvalid, "open the file read-only to read it");
  co_return bytes_.substr(std::min<uint64_t>(offset, bytes_.size()), length);
}

Task<Result<void>> Draft::setSize(uint64_t size) {
  if (broken_) co_return outcome_;
  const uint64_t total = *mountBytes_ - bytes_.size() + size;
  if (size > limitBytes_) {
    outcome_ = fail(Errc::kTooBig, "the file is larger than " + std::to_string(limitBytes_ / kMiB) +
                                       " MiB: split it");
  } else if (size > bytes_.size() && !checkDraftBytes(total)) {
    outcome_ = checkDraftBytes(total);
  } else {
    *mountBytes_ = total;
    bytes_.resize(size);
    ++changes_;
    unsaved_ = true;
    outcome_ = {};
    co_return {};
  }
  broken_ = true;
  unsaved_ = false;
  dropBytes();
  co_await refused(outcome_.error());
  co_return outcome_;
}

Task<Result<void>> Draft::writeAt(uint64_t offset, Buffer data) {
  return change(kind_ == Kind::kFile ? std::optional(offset) : std::nullopt, std::move(data));
}

Task<Result<void>> Draft::change(std::optional<uint64_t> offset, Buffer data) {
  if (data.empty()) co_return {};
  auto guard = co_await busy_.lock();
  if (offset) appendedFrom_.reset();
  const uint64_t at = offset.value_or(bytes_.size());
  CO_TRY(co_await setSize(std::max<uint64_t>(bytes_.size(), at + data.size())));
  std::memcpy(bytes_.data() + at, data.data(), data.size());
  guard.unlock();
  if (synchronous_) CO_TRY(co_await save(false));
  co_return {};
}

Task<Result<void>> Draft::resize(uint64_t size) {
  if (kind_ == Kind::kStream) co_return fail(Errc::kPermission, "the file is open for appending");
  auto guard = co_await busy_.lock();
  appendedFrom_.reset();
  co_return co_await setSize(size);
}

Task<Result<void>> Draft::save(bool final) {
  auto guard = co_await busy_.lock();
  if (!unsaved_ || (!final && changes_ == changesTried_)) co_return outcome_;
  changesTried_ = changes_;
  Result<bool> committed =
      fail(Errc::kStale, "the file has left the view by a rename; open it under its new name");
  if (!homeless_) committed = co_await commit(bytes_, final);
  if (committed && !*committed) co_return {};
  unsaved_ = false;
  if (kind_ == Kind::kStream) dropBytes();
  if (committed) {
    appendedFrom_ = bytes_.size();
  } else {
    // The error stays, because the close that gets it first can be a child's.
    outcome_ = fail(committed.error());
    if (kind_ == Kind::kStream) broken_ = true;
    co_await refused(committed.error());
  }
  co_return outcome_;
}

Task<void> Draft::renamed(std::string path) {
  auto guard = co_await busy_.lock();
  homeless_ = !moveTo(path);
}

Task<void> Draft::released() {
  (void)co_await save(true);  // a refusal is listed
}

}  // namespace cairn::client::views

#include "tools/cairn/transfer/image_series.h"

#include <fcntl.h>
#include <sys/file.h>

#include <charconv>
#include <filesystem>

#include "common/base/text.h"
#include "common/crypto/secret_file.h"
#include "tools/cairn/command.h"

namespace cairn::tools::transfer {

std::string ImageSeries::pathOf(const std::string& name) const {
  return std::filesystem::path(directory_) / name;
}

Result<void> ImageSeries::lock() {
  constexpr ssize_t kIdDigits = 8;
  const std::string path = pathOf("." + volume_ + ".series");
  const int fd =
      lock_.emplace(::open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600)).fd;
  if (fd < 0 || ::flock(fd, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return fail(errnoError(errno, quotedName(path)));
    return fail(Errc::kBusy, quotedName(directory_) + ": another backup of " + volume_ +
                                 " is writing there; wait for its end");
  }
  id_.resize(kIdDigits);
  if (::pread(fd, id_.data(), kIdDigits, 0) < 0) return fail(errnoError(errno, quotedName(path)));
  if (fromHex(id_)) return {};
  id_ = randomHex(kIdDigits);
  if (::pwrite(fd, id_.data(), kIdDigits, 0) != kIdDigits || ::fsync(fd) != 0)
    return fail(errnoError(errno, quotedName(path)));
  return {};
}

Result<void> ImageSeries::open() {
  std::error_code ec;
  // A missing directory may mean that the backup disk is not mounted.
  if (!std::filesystem::is_directory(directory_, ec))
    return fail(Errc::kNotDirectory,
                quotedName(directory_) + ": not a directory; create it, or mount its disk");
  TRY(lock());
  const std::string prefix = volume_ + "@";
  for (std::filesystem::directory_iterator it(directory_, ec), end; !ec && it != end;
       it.increment(ec)) {
    const std::string name = it->path().filename();
    uint64_t number = 0;
    if (name.starts_with(prefix))
      std::from_chars(name.data() + prefix.size(), name.data() + name.size(), number);
    if (number != 0 && name.ends_with(".qcow2.new")) ::unlink(it->path().c_str());
    if (number <= newestNumber_ || !name.ends_with(".qcow2")) continue;
    newestNumber_ = number;
    newest_ = name;
  }
  if (ec) return fail(errnoError(ec.value(), quotedName(directory_)));
  return {};
}

Result<std::string> ImageSeries::checkChain() const {
  constexpr int kMaxImages = 100;  // a restore opens all of them at once
  std::string note, name = newest_;
  for (int images = 1; images < kMaxImages; ++images) {
    const auto label = readImageLabel(pathOf(name));
    TRY(label);
    if (images == 1) note = label->note;
    if (label->backing.empty()) return note;
    name = label->backing;
  }
  return fail(Errc::kInvalid, "the chain has " + std::to_string(kMaxImages) + " images");
}

std::string ImageSeries::nextTag(WallNs now) const {
  std::string number = std::to_string(newestNumber_ + 1), time = timeText(now);
  while (number.size() < 6) number.insert(0, "0");
  std::erase(time, ':');  // QEMU would take the text before it for a protocol
  std::erase(time, '-');
  return number + "-" + time;
}

std::string ImageSeries::imagePath(const std::string& tag, bool full) const {
  return pathOf(volume_ + "@" + tag + (full ? "-full" : "-incr") + ".qcow2");
}

}  // namespace cairn::tools::transfer

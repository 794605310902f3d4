#include "client/views/timeseries/refused_log.h"

#include <fcntl.h>

#include <cstdio>

#include "client/views/state_directory.h"
#include "client/views/timeseries/names.h"

namespace cairn::client::views::timeseries {

namespace {

constexpr uint64_t kMostBytes = 16 * kMiB;

// Bytes that are no text are shown as U+FFFD.
std::string inQuotes(std::string_view text) {
  std::string out = "\"";
  for (size_t at = 0; at < text.size();) {
    const auto c = static_cast<unsigned char>(text[at]);
    size_t length = 1;
    if (c >= 0xc2)
      while (length < 4 && at + length <= text.size() && !isText(text.substr(at, length))) ++length;
    const std::string_view one = text.substr(at, length);
    if (c < 0x20 || c == 0x7f) {
      char code[8];
      std::snprintf(code, sizeof code, "\\u%04x", c);
      out += code;
    } else if (c == '"' || c == '\\') {
      out += '\\';
      out += text[at];
    } else if (isText(one)) {
      out += one;
    } else {
      out += "\xEF\xBF\xBD";
      length = 1;
    }
    at += length;
  }
  return out + "\"";
}

std::string timeText(WallNs now) {
  const int64_t ms = now / 1'000'000, second = ms / 1000 % 86'400;
  char text[40];
  std::snprintf(text, sizeof text, "T%02d:%02d:%02d.%03dZ", static_cast<int>(second / 3600),
                static_cast<int>(second / 60 % 60), static_cast<int>(second % 60),
                static_cast<int>(ms % 1000));
  return dayName(dayOf(ms)) + text;
}

}  // namespace

std::string describeRefused(const Refusals& refusals, WallNs now) {
  std::string out;
  const std::string begin = "{\"time\": \"" + timeText(now) + "\", \"line\": ";
  for (const auto& [line, reason] : refusals.first)
    out += begin + inQuotes(line) + ", \"reason\": " + inQuotes(reason) + "}\n";
  if (const size_t more = refusals.count - refusals.first.size(); more != 0)
    out += begin + "\"\", \"reason\": \"" + std::to_string(more) +
           " more lines of the same write were refused\"}\n";
  return out;
}

Task<Result<void>> noteRefused(Env& env, Filesystem& fs, InodeId directory, std::string text) {
  auto view = co_await fs.getattr(directory);
  CO_TRY(view);
  const Maker owner = ownerOf(*view);
  constexpr int kFlags = O_WRONLY | O_APPEND;
  Result<Filesystem::Opened> opened = fail(Errc::kNotFound);
  auto there = co_await fs.lookup(directory, kRefusedName);
  // The mount must not lend its rights for a file that a user has moved or linked to this name.
  if (there && (!S_ISREG(there->mode) || there->nlink != 1 || there->uid != owner.uid)) {
    CO_TRY(co_await fs.unlink(directory, kRefusedName));
    there = fail(Errc::kNotFound);
  }
  if (there) {
    const bool full = there->size > kMostBytes;
    opened = co_await fs.open(there->ino, kFlags | (full ? O_TRUNC : 0));
  } else if (there.error().code == Errc::kNotFound) {
    opened = co_await fs.create(directory, kRefusedName, 0644, owner, kFlags);
  } else {
    co_return fail(there.error());
  }
  CO_TRY(opened);
  auto written = co_await fs.write(
      opened->handle, 0,
      env.buffers.copyOf({reinterpret_cast<const uint8_t*>(text.data()), text.size()}));
  // Only fsync clears the error of an earlier write, which would fail every later append.
  auto synced = co_await fs.fsync(opened->handle);
  co_await fs.release(opened->handle);
  co_return written ? synced : written;
}

}  // namespace cairn::client::views::timeseries

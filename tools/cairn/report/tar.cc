#include "tools/cairn/report/tar.h"

#include <iomanip>
#include <sstream>

namespace cairn::tools::bugreport {

namespace {

constexpr size_t kTarBlock = 512, kTarName = 100;

std::string inDigits(uint64_t number, int base, int width) {
  std::ostringstream text;
  text << std::setbase(base) << std::setfill('0') << std::setw(width) << number;
  return text.str();
}

std::string tarHeader(const std::string& path, size_t size, std::time_t modified) {
  constexpr size_t kMode = 100, kUid = 108, kGid = 116, kSize = 124, kTime = 136, kChecksum = 148,
                   kType = 156, kMagic = 257, kVersion = 263, kDirectory = 345;
  std::string header(kTarBlock, '\0');
  const auto put = [&](size_t at, const std::string& text) {
    header.replace(at, text.size(), text);
  };
  const size_t slash = path.rfind('/');
  put(0, path.substr(slash + 1));
  put(kDirectory, path.substr(0, slash));
  put(kMode, "0000600");
  put(kUid, "0000000");
  put(kGid, "0000000");
  put(kSize, inDigits(size, 8, 11));
  put(kTime, inDigits(static_cast<uint64_t>(modified), 8, 11));
  put(kType, "0");
  put(kMagic, "ustar");
  put(kVersion, "00");
  put(kChecksum, std::string(8, ' '));  // counts as blanks in its own sum
  unsigned sum = 0;
  for (const char c : header) sum += static_cast<unsigned char>(c);
  put(kChecksum, inDigits(sum, 8, 6) + '\0');
  return header;
}

}  // namespace

std::string fittingTar(const std::string& path) {
  const size_t name = path.rfind('/') + 1;
  if (path.size() - name <= kTarName) return path;
  const std::string hash = "~" + inDigits(std::hash<std::string>()(path), 16, 16);
  return path.substr(0, name + kTarName - hash.size()) + hash;
}

std::string tarOf(const std::string& top, const std::vector<TarFile>& files, std::time_t modified) {
  std::string tar;
  for (const TarFile& file : files) {
    tar += tarHeader(top + "/" + file.path, file.text.size(), modified);
    tar += file.text;
    tar.append((kTarBlock - tar.size() % kTarBlock) % kTarBlock, '\0');
  }
  tar.append(2 * kTarBlock, '\0');
  return tar;
}

}  // namespace cairn::tools::bugreport

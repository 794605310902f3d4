#include "osd/device_signature.h"

#include <doctest/doctest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

using namespace cairn;
using namespace cairn::osd;

namespace {

// A file of 8 MiB in place of a disk.
struct DiskFile {
  DiskFile() {
    std::string name = (std::filesystem::temp_directory_path() / "signature.XXXXXX").string();
    const int fd = ::mkstemp(name.data());
    REQUIRE(fd >= 0);
    ::close(fd);
    path = name;
    std::filesystem::resize_file(path, 8 << 20);
  }
  ~DiskFile() { std::filesystem::remove(path); }
  void put(std::streamoff at, const std::string& bytes) const {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(at).write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  }
  [[nodiscard]] std::string found() const {
    auto text = deviceSignature(path);
    REQUIRE_MESSAGE(text.has_value(), text.error().text());
    return *text;
  }
  std::string path;
};

}  // namespace

TEST_CASE("what is on a disk already is named") {
  DiskFile disk;
  CHECK(disk.found().empty());
  SUBCASE("an encrypted volume") {
    disk.put(0, std::string("LUKS\xba\xbe\0\1", 8));
    CHECK(disk.found() == "crypto_LUKS");
  }
  SUBCASE("a partition table") {
    std::string entry(16, '\0');
    entry[1] = 1;       // first head
    entry[4] = '\x83';  // Linux
    entry[8] = 8;       // first sector
    entry[12] = 100;    // sectors
    disk.put(446, entry);
    disk.put(510, "\x55\xaa");
    CHECK(disk.found() == "a partition table (dos)");
  }
  SUBCASE("a device that is not there is an error") {
    CHECK(deviceSignature(disk.path + ".none").error().code == Errc::kNotFound);
  }
}

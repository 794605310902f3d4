#include "osd/devices/scanner.h"

#include <doctest/doctest.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <fstream>

namespace cairn::osd::scanner_test {

namespace fs = std::filesystem;

TEST_CASE("device scanner: finds the disks below a mapping on an array of partitions") {
  std::string name = fs::temp_directory_path() / "sysfs.XXXXXX";
  REQUIRE(::mkdtemp(name.data()) != nullptr);
  const fs::path top = name;
  const auto place = [&](const std::string& path) {
    fs::create_directories((top / path).parent_path());
    return top / path;
  };
  const auto put = [&](const char* path, const std::string& text) {
    std::ofstream(place(path)) << text;
  };
  const auto link = [&](const std::string& from, const char* to) {
    fs::create_symlink(top / to, place(from));
  };
  struct stat own{};
  REQUIRE(::stat(name.c_str(), &own) == 0);
  link("dev/block/" + std::to_string(major(own.st_dev)) + ":" + std::to_string(minor(own.st_dev)),
       "dm-0");
  put("dm-0/dm/name", "data\n");
  link("dm-0/slaves/md0", "md0");
  link("md0/slaves/sda2", "sda/sda2");
  link("md0/slaves/nvme0n1", "nvme0n1");
  put("sda/sda2/partition", "2\n");
  put("sda/diskseq", "4\n");
  put("sda/device/model", "Boulder 8   \n");
  put("sda/device/vpd_pg80", std::string("\0\x80\0\x28", 4) + "   B-1");
  put("nvme0n1/device/serial", "N-1  \n");

  DeviceScanner scanner({name, ""}, name + "/smart", top);
  const auto found = [&] {
    std::string text;
    for (const DiskDevice& d : scanner.scan(0)) text += d.label.text() + (d.smart ? "!" : ";");
    return text;
  };
  CHECK(found() == "nvme0n1, serial N-1;sda, Boulder 8, serial B-1;");
  put("smart/sda.4.json", R"({"smart_status": {"passed": false}})");
  CHECK(found() == "nvme0n1, serial N-1;sda, Boulder 8, serial B-1!");
  // A new disk under the old name inherits nothing.
  put("sda/diskseq", "5\n");
  put("sda/device/vpd_pg80", "....B-2");
  CHECK(found() == "nvme0n1, serial N-1;sda, Boulder 8, serial B-2;");
  fs::remove_all(top / "dm-0/slaves");
  CHECK(found() == "nvme0n1, serial N-1;sda, Boulder 8, serial B-2;");
  fs::remove_all(top);
}

}  // namespace cairn::osd::scanner_test

#include "tools/cairn/speed/trace_paths.h"

#include <doctest/doctest.h>
#include <sys/stat.h>

namespace cairn::tools::speed::trace_paths_test {

constexpr uint64_t kFirst = uint64_t{1} << 60;  // not the inode of the real top directory

uint64_t topInode() {
  struct stat st{};
  REQUIRE(::stat("/", &st) == 0);
  return st.st_ino;
}

void lookUp(TracePaths& paths, uint64_t dir, std::string_view name, uint64_t ino) {
  paths.learn({{.ino = ino, .dir = dir}, name, {}});
}

TEST_CASE("a path begins with the number of the first inode that has no name") {
  TracePaths paths("/");
  lookUp(paths, 7'000'000'000, "a", kFirst);
  CHECK(paths.pathOf(kFirst, "b", 0) == "#7000000000/a/b");
  lookUp(paths, topInode(), "top", 7'000'000'000);
  lookUp(paths, kFirst, "..", 7'000'000'000);
  CHECK(paths.pathOf(kFirst, "b", 0) == "/top/a/b");
}

TEST_CASE("a failed rename changes no path, and a removed file keeps its path") {
  TracePaths paths("/");
  lookUp(paths, topInode(), "a", kFirst);
  paths.learn({{.dir = topInode(), .other = topInode(), .error = EACCES}, "a", "b"});
  paths.learn({{.dir = topInode()}, "a", {}});
  CHECK(paths.pathOf(kFirst, {}, 0) == "/a");
}

TEST_CASE("a cycle of outdated names ends") {
  TracePaths paths("/");
  lookUp(paths, kFirst, "a", kFirst + 1);
  lookUp(paths, kFirst + 1, "b", kFirst);
  CHECK(paths.pathOf(kFirst, {}, 0).starts_with("#"));
}

TEST_CASE("old names are forgotten when there are too many") {
  TracePaths paths("/");
  const uint64_t top = topInode();
  for (uint64_t i = 0; i <= 100'000; ++i) lookUp(paths, top, std::to_string(i), kFirst + i);
  CHECK(paths.pathOf(kFirst, {}, 0).starts_with("#"));
  CHECK(paths.pathOf(kFirst + 100'000, {}, 0) == "/100000");
}

}  // namespace cairn::tools::speed::trace_paths_test

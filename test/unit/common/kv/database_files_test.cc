// Real databases on the host's file system, with files taken away before they are opened again.
#include "common/kv/database_files.h"

#include <doctest/doctest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>

#include "common/kv/kv.h"
#include "common/sim/sim_world.h"

using namespace cairn;
namespace fs = std::filesystem;

namespace {

struct Database {
  Database() {
    std::string name = (fs::temp_directory_path() / "database_files_test.XXXXXX").string();
    REQUIRE(::mkdtemp(name.data()) != nullptr);
    root = name;
    path = root + "/db";
    open(true);  // each open turns the previous log into a table
    open(false);
  }
  ~Database() { fs::remove_all(root); }

  void open(bool create) {
    auto kv = factory->open(node.reactor(), path, {.createIfMissing = create});
    REQUIRE_MESSAGE(kv.has_value(), kv.error().text());
    KvBatch batch;
    batch.put("key" + std::to_string(++records), "value");
    REQUIRE((*kv)->write(batch, true));
    for (int i = 1; i <= records; ++i)
      CHECK((*kv)->get("key" + std::to_string(i)).value_or("") == "value");
  }

  std::map<std::string, uintmax_t> files() const {
    std::map<std::string, uintmax_t> out;
    for (const auto& entry : fs::directory_iterator(path))
      out[entry.path().filename().string()] = entry.file_size();
    return out;
  }

  std::string named(const std::string& part) const {
    for (const auto& [name, size] : files())
      if (name.find(part) != std::string::npos) return name;
    FAIL("no file has " << part << " in its name");
    return "";
  }

  std::string root, path;
  int records = 0;
  sim::SimWorld world{1};
  sim::SimNode& node = world.addNode("host");
  std::unique_ptr<KvFactory> factory = makeLevelKvFactory();
};

}  // namespace

TEST_CASE("database files: a whole database is whole, and stays as it is") {
  Database db;
  const auto before = db.files();
  CHECK_FALSE(completeDatabaseFiles(db.path).value_or(true));
  CHECK(db.files() == before);
}

TEST_CASE("database files: a missing file is named, nothing changes, and putting it back helps") {
  Database db;
  for (const char* part : {"MANIFEST", ".ldb", ".log"}) {
    CAPTURE(part);
    const std::string name = db.named(part);
    fs::rename(db.path + "/" + name, db.root + "/" + name);
    const auto before = db.files();
    auto found = completeDatabaseFiles(db.path);
    REQUIRE_FALSE(found);
    CHECK(found.error().code == Errc::kNotFound);
    CHECK(found.error().message.find(name) != std::string::npos);
    CHECK(db.files() == before);
    fs::rename(db.root + "/" + name, db.path + "/" + name);
    db.open(false);
  }
}

TEST_CASE("database files: CURRENT is written anew for the only MANIFEST") {
  Database db;
  fs::remove(db.path + "/CURRENT");
  SUBCASE("one") {
    CHECK(completeDatabaseFiles(db.path).value_or(false));
    db.open(false);
  }
  SUBCASE("two") {
    fs::copy(db.path + "/" + db.named("MANIFEST"), db.path + "/MANIFEST-999999");
    CHECK(completeDatabaseFiles(db.path).error().code == Errc::kNotFound);
    CHECK_FALSE(fs::exists(db.path + "/CURRENT"));
  }
  SUBCASE("damaged") {
    std::fstream(db.path + "/" + db.named("MANIFEST"), std::ios::in | std::ios::out).write("?", 1);
    CHECK(completeDatabaseFiles(db.path).error().code == Errc::kCorrupt);
    CHECK_FALSE(fs::exists(db.path + "/CURRENT"));
  }
  SUBCASE("with a table missing") {
    fs::remove(db.path + "/" + db.named(".ldb"));
    CHECK(completeDatabaseFiles(db.path).error().code == Errc::kNotFound);
    CHECK_FALSE(fs::exists(db.path + "/CURRENT"));
  }
}

TEST_CASE("database files: unlisted tables are deleted only if the MANIFEST is to be trusted") {
  Database db;
  const std::string manifest = db.path + "/" + db.named("MANIFEST"), table = db.named(".ldb");
  std::unique_ptr<Kv> running;
  bool trusted = false;
  SUBCASE("whole") {
    trusted = true;
  }
  SUBCASE("damaged") {
    std::fstream(manifest, std::ios::in | std::ios::out).write("?", 1);
  }
  SUBCASE("without its end") {
    fs::resize_file(manifest, fs::file_size(manifest) - 1);
  }
  SUBCASE("with a table missing") {
    fs::remove(db.path + "/" + table);
  }
  SUBCASE("in use") {
    running = db.factory->open(db.node.reactor(), db.path, {}).value();
  }
  std::ofstream(db.path + "/000900.ldb") << "unlisted";
  auto expected = db.files();
  if (trusted) expected.erase("000900.ldb");
  CHECK(removeUnlistedTables(db.factory->files(), db.path) == trusted);
  CHECK(db.files() == expected);
}

TEST_CASE("database files: a directory that is gone is named") {
  CHECK(completeDatabaseFiles("/nowhere/db").error().code == Errc::kNotFound);
}

#include "common/kv/encrypted_env.h"

#include <doctest/doctest.h>

#include "common/kv/kv.h"
#include "common/sim/sim_kv_env.h"
#include "common/sim/sim_world.h"

using namespace cairn;

namespace {

void appendSecret(sim::SimNode& node, const std::string& text) {
  leveldb::WritableFile* raw = nullptr;
  REQUIRE(node.kv().secretFiles().NewAppendableFile("/d/f", &raw).ok());
  const std::unique_ptr<leveldb::WritableFile> file(raw);
  REQUIRE(file->Append(text).ok());
  REQUIRE(file->Sync().ok());
}

}  // namespace

TEST_CASE("encrypted files: another process never appends with the same key stream") {
  sim::SimWorld world(1);
  const auto stored = [&] { return world.machine("host").kv.find("/d/f")->bytes; };
  sim::SimNode& plain = world.addNode("host");
  REQUIRE(plain.kv().files().CreateDir("/d").ok());
  appendSecret(plain, "the first, ");

  sim::SimNode& first = world.addNode("host", {.diskKeys = "a"});
  appendSecret(first, "second, ");
  const std::string before = stored();
  CHECK_FALSE(before.contains("the first"));
  appendSecret(first, "third");
  CHECK(stored().starts_with(before));

  sim::SimNode& next = world.addNode("host", {.diskKeys = "a"});
  appendSecret(next, "!");
  CHECK_FALSE(stored().contains(before.substr(KeyHeader::kBytes)));
  std::string text;
  uint64_t size = 0;
  REQUIRE(leveldb::ReadFileToString(&next.kv().secretFiles(), "/d/f", &text).ok());
  REQUIRE(next.kv().secretFiles().GetFileSize("/d/f", &size).ok());
  CHECK(text == "the first, second, third!");
  CHECK(size == text.size());
}

TEST_CASE("encrypted files: a missing key or a damaged key header never gives an empty database") {
  sim::SimWorld world(1);
  const auto open = [&](const char* keys) {
    sim::SimNode& node = world.addNode("host", {.diskKeys = keys});
    return node.kv().open(node.reactor(), "/db", {});
  };
  KvBatch batch;
  batch.put("name", "value");
  REQUIRE(open("a").value()->write(batch, true));
  for (const char* keys : {"", "b"})
    CHECK(open(keys).error().message.contains("is encrypted with the disk key"));
  const auto log = world.machine("host").kv.find("/db/000003.log");
  for (size_t at = 0; at < KeyHeader::kBytes; ++at) {
    CAPTURE(at);
    log->bytes[at] ^= 32;
    const auto opened = open("ba");
    REQUIRE_FALSE(opened.has_value());
    CHECK(opened.error().code == Errc::kCorrupt);
    log->bytes[at] ^= 32;
  }
  CHECK(open("ba").value()->get("name") == "value");
}

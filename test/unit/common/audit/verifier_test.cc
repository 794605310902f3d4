#include "common/audit/verifier.h"

#include <doctest/doctest.h>

#include "common/audit/query.h"

namespace cairn::audit {
namespace {

// Writes a trail as the MDS does, one file for each block, or as a forger would.
struct TrailWriter {
  void add(std::string_view op, std::string detail = "") {
    Record r;
    r.number = ++last;
    r.timeUs = nowUs;
    r.op = op;
    r.detail = std::move(detail);
    appendToRun(run, r.encode());
    head = chain(head, r.encode());
  }
  void seal(uint64_t first = 1) {
    newest = {.cluster = {},
              .first = first,
              .number = last,
              .head = head,
              .previous = sha256(newest.encode())};
    newest.sign(std::exchange(secret, nextSecret(secret)));
    add(kSealOp, newest.encode());
    endBlock();
  }
  void endBlock(bool emptyFilter = false) {
    Contents contents = *analyze(std::exchange(before, head), run);
    if (emptyFilter) contents.filter = makeFilter({});
    files[contents.summary.first] = encodeBlock(contents, std::exchange(run, ""));
  }
  [[nodiscard]] std::string problems(uint64_t from = 1) const {
    Verifier verifier(from);
    verifier.expect("osd.1", newest.number, newest.name());
    for (const auto& [first, bytes] : files) verifier.addFile(first, bytes);
    std::string all;
    for (const std::string& problem : verifier.finish().problems) all += problem + ";";
    return all;
  }

  uint64_t last = 0;
  int64_t nowUs = 0;
  Digest before{}, head{}, secret{1};
  Seal newest;
  std::string run;
  std::map<uint64_t, std::string> files;
};

TrailWriter trailOf(std::initializer_list<const char*> ops) {
  TrailWriter trail;
  for (const char* op : ops) {
    trail.add(op);
    trail.seal();
  }
  return trail;
}

TEST_CASE("audit verifier: every flipped bit and every cut is found") {
  TrailWriter trail = trailOf({"unlink"});
  REQUIRE(trail.problems() == "");
  const std::string good = trail.files[1];
  for (size_t at = 0; at < good.size(); ++at) {
    for (int bit = 0; bit < 8; ++bit) {
      (trail.files[1] = good)[at] ^= static_cast<char>(1 << bit);
      REQUIRE(trail.problems().starts_with(fileName(1)));
    }
    trail.files[1] = good.substr(0, at);
    REQUIRE(trail.problems().contains("cut"));
  }
}

TEST_CASE("audit verifier: a file is missing unless a seal says that it has expired") {
  TrailWriter trail = trailOf({"a", "b", "c"});
  auto without = [&](uint64_t file, uint64_t from = 1) {
    TrailWriter copy = trail;
    copy.files.erase(file);
    return copy.problems(from);
  };
  CHECK(without(1) == "missing: records 1 to 2;");
  CHECK(without(3) == "missing: records 3 to 4;");
  CHECK(without(3, 5) == "");
  CHECK(without(5).starts_with("the trail is cut after record 4"));
  trail.seal(3);
  CHECK(without(1) == "");
  CHECK(without(3) != "");
}

TEST_CASE("audit verifier: a restore excuses seals only up to the time that the caller gives") {
  const Seal lost = trailOf({"mkdir", "unlink"}).newest;
  TrailWriter trail = trailOf({"mkdir"});
  trail.nowUs = 200;
  trail.add(kRestoreOp);
  trail.seal();
  auto problems = [&](uint64_t from, int64_t sealedUs, std::optional<int64_t> restoredUs) {
    Verifier verifier(from);
    verifier.expect("osd.1", lost.number, lost.name(), sealedUs);
    if (restoredUs) verifier.acceptRestore(*restoredUs);
    for (const auto& [first, bytes] : trail.files) verifier.addFile(first, bytes);
    return verifier.finish().problems;
  };
  CHECK(problems(3, 100, {}).at(0).contains("--restored-at"));
  CHECK(problems(3, 100, 150).empty());
  CHECK(problems(3, 100, 50).at(0).contains("the seal is newer"));
  CHECK(problems(3, 250, 300).size() == 1);
  CHECK(problems(2, 100, 150).size() == 1);
}

TEST_CASE("audit verifier: forgeries with correct checksums are found") {
  const TrailWriter real = trailOf({"mkdir", "unlink"});
  TrailWriter forged = trailOf({"mkdir"});
  forged.add("harmless");
  std::string expected;
  SUBCASE("with the real seal") {
    forged.add(kSealOp, real.newest.encode());
    forged.endBlock();
    expected = "does not match the records";
  }
  SUBCASE("with another head in the seal") {
    Seal seal = real.newest;
    seal.head = forged.head;
    forged.add(kSealOp, seal.encode());
    forged.endBlock();
    expected = "is forged";
  }
  SUBCASE("with the key that the server has today") {
    forged.secret = real.secret;
    forged.seal();
    expected = "unannounced key";
  }
  SUBCASE("with all keys") {
    forged.seal();
    forged.newest = real.newest;
    expected = "kept by osd.1";
  }
  SUBCASE("with a seal that calls the evidence expired") {
    forged.add("harmless");
    forged.seal(5);
    forged.newest = real.newest;
    expected = "kept by osd.1";
  }
  SUBCASE("with a filter that hides records from searches") {
    forged.endBlock(true);
    forged.seal();
    expected = "was altered";
  }
  SUBCASE("with a block of another trail") {
    forged.files[3] = trailOf({"other", "harmless"}).files[3];
    expected = "chain is broken";
  }
  CHECK_MESSAGE(forged.problems().contains(expected), forged.problems());
}

}  // namespace
}  // namespace cairn::audit

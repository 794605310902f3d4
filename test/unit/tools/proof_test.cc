#include <doctest/doctest.h>

#include <sstream>

#include "tools/cairn/proof/formats.h"
#include "tools/cairn/proof/scan.h"

namespace cairn::tools::proof {
namespace {

// The files "0", "1", ... contain their names.
Listing numberedFiles(int count) {
  Listing listing{{kTop, {Kind::kDirectory}}};
  for (int i = 0; i < count; ++i)
    listing[std::to_string(i)] = {Kind::kFile, audit::sha256(std::to_string(i))};
  return listing;
}

template <class T>
Result<T> parsed(Result<T> (*read)(std::istream&), const std::string& text) {
  std::istringstream in(text);
  return read(in);
}

TEST_CASE("proof: each path has a proof, which holds only for its own tree") {
  for (const int count : {0, 1, 2, 3, 30}) {
    const Listing listing = numberedFiles(count);
    const Digest root = rootOf(listing), otherRoot = rootOf(numberedFiles(count + 1));
    for (int i = 0; i < 60; ++i) {
      const Proof proof = prove(listing, std::to_string(i));
      CHECK(proof.content.has_value() == (i < count));
      CHECK(holds(proof, root));
      CHECK_FALSE(holds(proof, otherRoot));
      CHECK(parsed(readProof, textOf(proof)).value() == proof);
    }
  }
}

TEST_CASE("proof: a file that exists cannot be proved absent") {
  const Listing listing = numberedFiles(30);
  const Digest root = rootOf(listing);
  int withOwnLeaf = 0;
  for (int absent = 30; absent < 60; ++absent) {
    Proof forged = prove(listing, std::to_string(absent));
    for (const auto& [path, entry] : listing) {
      forged.path = path;
      if (forged.other && forged.other->key == audit::sha256(path)) ++withOwnLeaf;
      CHECK_FALSE(holds(forged, root));
    }
  }
  CHECK(withOwnLeaf > 0);
  // The root's two children, offered as the key and value of a leaf.
  for (int i = 0; i < 30; ++i) {
    const Digest a = prove(listing, "0").siblings[0],
                 b = prove(listing, std::to_string(i)).siblings[0];
    for (const Leaf& children : {Leaf{a, b}, Leaf{b, a}})
      CHECK_FALSE(holds({"0", {}, children, {}}, root));
  }
}

TEST_CASE("proof: a damaged text is refused, or has the same meaning") {
  Listing listing = numberedFiles(3);
  listing["a %\n\xff/b"] = {Kind::kSymlink, audit::sha256("target")};
  const Manifest manifest{rootOf(listing), Origin{"a name", "id"}, listing};
  const Proof proof = prove(listing, "1");
  CHECK(parsed(readManifest, textOf(manifest)).value() == manifest);
  const auto examine = [&](const std::string& text) {
    if (const auto read = parsed(readManifest, text)) CHECK(read->listing == listing);
    if (const auto read = parsed(readProof, text))
      CHECK(holds(*read, manifest.root) == (*read == proof));
  };
  for (const std::string& text : {textOf(manifest), textOf(proof)})
    for (size_t at = 0; at < text.size(); ++at) {
      examine(text.substr(0, at));
      for (int bit = 0; bit < 8; ++bit) {
        std::string changed = text;
        changed[at] = static_cast<char>(changed[at] ^ 1 << bit);
        examine(changed);
      }
    }
}

TEST_CASE("proof: subtrees contain exactly their tops and the paths below them") {
  // '-' sorts before the slash, and 'b' after it.
  const std::vector<std::string> paths{"a",     "a-",     "a-/a", "a/a", "a/a-", "a/a/a",
                                       "a/a/b", "a/ab/a", "a/b",  "ab",  "ab/a"};
  for (uint32_t chosen = 0; chosen < 1u << paths.size(); ++chosen) {
    Subtrees subtrees;
    for (size_t i = 0; i < paths.size(); ++i)
      if ((chosen >> i & 1) != 0) subtrees.tops.insert(paths[i]);
    for (const std::string& path : paths) {
      const auto covers = [&](const auto& top) { return (path + '/').starts_with(top + '/'); };
      REQUIRE(subtrees.contains(path) == std::ranges::any_of(subtrees.tops, covers));
    }
    subtrees.tops.insert(kTop);
    for (const std::string& path : paths) REQUIRE(subtrees.contains(path));
  }
}

TEST_CASE("proof: a path has one spelling") {
  CHECK(listedPath("./a//b/.") == "a/b");
  for (const char* path : {"./1", "1/", "/1", "2/../1"})
    CHECK_FALSE(parsed(readProof, textOf(prove(numberedFiles(3), path))).has_value());
}

}  // namespace
}  // namespace cairn::tools::proof

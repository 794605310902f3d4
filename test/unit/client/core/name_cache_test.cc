#include "client/core/name_cache.h"

#include <doctest/doctest.h>

#include "common/sim/sim_world.h"

using namespace cairn;
using namespace cairn::client;

namespace {

// A directory with one file, both under leases.
struct CachedNames {
  static constexpr InodeId kDir{5}, kFile{6}, kOther{7}, kAbsent{};
  sim::SimWorld world{1};
  Env env = world.addNode("client").env();
  Event stop{env.reactor};
  TaskScope scope{env.reactor};
  LeaseTable leases{env, stop, scope, {}};
  NameCache cache{leases, 64 * kKiB};

  CachedNames() {
    leases.renewed(env.reactor.now(), 5s);
    tell(kDir, S_IFDIR, 1);
    tell(kFile, S_IFREG, 0);
    tell(kOther, S_IFREG, 0);
    cache.learn(kDir, "f", kFile);
  }
  void tell(InodeId ino, uint32_t mode, uint64_t size) {
    ServerAttr attr;
    attr.ino = ino;
    attr.mode = mode;
    attr.size = size;
    attr.nlink = 1;
    attr.lease = LeaseMode::kRead;
    leases.granted(ino, attr.lease, 1);
    cache.learn(attr);
  }
};

}  // namespace

TEST_CASE_FIXTURE(CachedNames, "names: others are absent only if all entries are known") {
  SUBCASE("all are") {
    CHECK((cache.name(kDir, "g") == kAbsent));
  }
  SUBCASE("one is missing") {
    tell(kDir, S_IFDIR, 2);
    CHECK_FALSE(cache.name(kDir, "g"));
  }
  CHECK_FALSE(cache.name(kDir, ".snap"));
  CHECK_FALSE(cache.name(kDir, std::string(256, 'x')));
  CHECK_FALSE(cache.name(kFile, "g"));
}

TEST_CASE_FIXTURE(CachedNames, "names: nothing is answered once the lease has lapsed") {
  CHECK((cache.name(kDir, "f") == kFile));
  world.run(6s);
  CHECK_FALSE(cache.name(kDir, "f"));
  CHECK(cache.attr(kFile) == nullptr);
}

TEST_CASE_FIXTURE(CachedNames, "names: a listing is kept until its directory may have changed") {
  cache.learnListing(kDir, {{"f", kFile, 0, 7, {}}});
  cache.learn(kDir, "g", kAbsent);
  REQUIRE(cache.listing(kDir) != nullptr);
  CHECK(cache.listing(kDir)->front().name == "f");
  SUBCASE("a name is added") {
    NameCache::Change(cache, {}, {{kDir, "g"}}).done({kOther});
  }
  SUBCASE("an unknown inode, perhaps the directory, is moved") {
    NameCache::Change(cache, {}, {{kOther, "d", true}}).done();
  }
  SUBCASE("the lease ends") {
    cache.drop(kDir);
  }
  tell(kDir, S_IFDIR, 1);
  CHECK(cache.listing(kDir) == nullptr);
}

TEST_CASE_FIXTURE(CachedNames, "names: a removal hides its own inodes and no others") {
  NameCache::Change removal(cache, {}, {{kDir, "f", true}});
  CHECK_FALSE(cache.name(kDir, "f"));
  CHECK(cache.attr(kFile) == nullptr);
  removal.done({kAbsent});
  CHECK((cache.name(kDir, "f") == kAbsent));
  CHECK(cache.attr(kFile) == nullptr);
  CHECK(cache.attr(kOther) != nullptr);
}

TEST_CASE_FIXTURE(CachedNames, "names: the removal of an unknown name doubts all attributes") {
  tell(kDir, S_IFDIR, 2);
  NameCache::Change removal(cache, {}, {{kDir, "link", true}});
  CHECK(cache.attr(kOther) == nullptr);
  removal.done({kAbsent});
  CHECK(cache.attr(kOther) == nullptr);
}

TEST_CASE_FIXTURE(CachedNames,
                  "names: a change with an uncertain outcome leaves its name unknown") {
  {
    NameCache::Change make(cache, {}, {{kDir, "g"}});
    SUBCASE("it fails") {}
    SUBCASE("another one overlaps it") {
      NameCache::Change(cache, {}, {{kDir, "g", true}}).done({kAbsent});
      make.done({kOther});
    }
    SUBCASE("the lease goes and comes back") {
      leases.sessionLost();
      leases.renewed(env.reactor.now(), 5s);
      tell(kDir, S_IFDIR, 1);
      make.done({kOther});
    }
  }
  CHECK_FALSE(cache.name(kDir, "g"));
}

TEST_CASE_FIXTURE(CachedNames,
                  "names: memory is bounded, and a dropped name is not called absent") {
  CHECK((cache.name(kDir, "g") == kAbsent));
  for (int i = 0; i < 2000; ++i) cache.learn(kDir, std::to_string(i), kOther);
  CHECK(cache.bytes() < 65 * kKiB);
  CHECK_FALSE(cache.name(kDir, "f"));
  cache.drop(kDir);
  CHECK(cache.bytes() == 0);
}

TEST_CASE_FIXTURE(CachedNames, "names: spellings follow this mount's changes without a listing") {
  CHECK((cache.spelling(kDir, "F") == "f"));
  const size_t bytes = cache.bytes();
  NameCache::Change rename(cache, {}, {{kDir, "f", true}, {kDir, "g", true}});
  CHECK_FALSE(cache.spelling(kDir, "F"));
  CHECK_FALSE(cache.spelling(kDir, "G"));
  CHECK((cache.spelling(kDir, "H") == ""));
  SUBCASE("the change succeeds") {
    rename.done({kAbsent, kFile});
    CHECK((cache.spelling(kDir, "F") == ""));
    CHECK((cache.spelling(kDir, "G") == "g"));
    CHECK(cache.bytes() == bytes);
  }
  SUBCASE("its outcome is unknown") {
    rename.done();
    CHECK_FALSE(cache.spelling(kDir, "G"));
  }
}

TEST_CASE_FIXTURE(CachedNames, "names: no spelling is chosen from a part of the entries") {
  tell(kDir, S_IFDIR, 2);
  CHECK_FALSE(cache.spelling(kDir, "F"));
}

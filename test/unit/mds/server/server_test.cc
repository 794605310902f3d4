// Sessions, open files, exactly-once and recovery, seen from outside.
#include "test/unit/mds/server/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::test;
using sim::Crash;

TEST_CASE("a new directory becomes a cluster, and is found again") {
  Rig rig;
  Client c(rig.world);
  CHECK(c.openSession().code() == Errc::kOk);
  CHECK(c.rpc->peerIdentity().cluster == kCluster);
  CHECK(c.makeDirectory(kRootInode, "d").code() == Errc::kOk);
  rig.stopMds();
  rig.startMds();
  CHECK(c.lookup(kRootInode, "d").code() == Errc::kOk);
  rig.stopMds();
  rig.options.cluster = Uuid{5, 5};
  rig.node = &rig.world.addNode("mds");
  rig.env.emplace(rig.node->env());
  auto other = rig.world.await(*rig.node, Mds::start(*rig.env, rig.options));
  REQUIRE(other);
  REQUIRE_FALSE(*other);
  CHECK(other->error().code == Errc::kWrongCluster);
  CHECK(rig.world.drain(*rig.node));
}

TEST_CASE("data waits for OSDs with a reason, the namespace does not") {
  Rig rig;
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  CHECK(c.makeDirectory(kRootInode, "d").code() == Errc::kOk);
  auto early = c.create(kRootInode, "f");
  CHECK(early.code() == Errc::kUnavailable);
  CHECK(early.result.error().message.find("needs 3 ") != std::string::npos);
  rig.startOsds(3);
  auto made = c.create(kRootInode, "f");
  CHECK(made.code() == Errc::kOk);
  CHECK(made.reply().getEntry().getChunks().size() == 1);
}

TEST_CASE("a change that is sent again is done once and answered the same") {
  for (Crash how : {Crash::kProcess, Crash::kPower}) {
    Rig rig;
    rig.startOsds(3);
    Client c(rig.world);
    REQUIRE(c.openSession().code() == Errc::kOk);
    const uint64_t seq = c.nextSeq;
    auto first = c.create(kRootInode, "f");
    const InodeId ino = inoOf(first);
    // The same number over a new connection, then after a crash.
    c.rpc->disconnect();
    c.nextSeq = seq;
    CHECK(inoOf(c.create(kRootInode, "f")) == ino);
    rig.restartMds(how);
    c.rpc->disconnect();
    c.nextSeq = seq;
    CHECK(inoOf(c.create(kRootInode, "f")) == ino);
    // A new number is a new change.
    CHECK(c.create(kRootInode, "f").code() == Errc::kExists);
    CHECK(rig.state().verify().empty());
  }
}

TEST_CASE("what a request acknowledges reaches the state machine") {
  Rig rig;
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  for (int i = 1; i <= 3; ++i)
    REQUIRE(c.makeDirectory(kRootInode, std::to_string(i)).code() == Errc::kOk);
  auto change = [&](const Change& fill) {
    return c.call([&](auto r) {
      r.setSession(c.session);
      r.setSeq(c.nextSeq++);
      r.setAckedBelow(1);
      auto range = r.initAnswered(1)[0];
      range.setFrom(c.nextSeq - 3);
      range.setTo(c.nextSeq - 1);
      fill(r.initMutate());
    });
  };
  const SessionId session{c.session};
  CHECK(change(changes::chmod(kRootInode, 0700)).code() == Errc::kOk);
  CHECK(rig.state().remembers(session, 1));
  CHECK_FALSE(rig.state().remembers(session, 2));
  CHECK_FALSE(rig.state().remembers(session, 3));
  CHECK(change(changes::accessed({kRootInode}, rig.env->reactor.wallNow())).code() == Errc::kOk);
  CHECK_FALSE(rig.state().remembers(session, 4));
}

TEST_CASE("what was answered survives crashes at any moment") {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    CAPTURE(seed);
    Rig rig(seed);
    Client c(rig.world);
    REQUIRE(c.openSession().code() == Errc::kOk);
    std::vector<std::string> made;
    for (int round = 0; round < 3; ++round) {
      std::vector<std::shared_ptr<std::optional<Got>>> slots;
      std::vector<std::string> names;
      for (int i = 0; i < 30; ++i) {
        names.push_back("d" + std::to_string(round) + "." + std::to_string(i));
        slots.push_back(std::make_shared<std::optional<Got>>());
        c.start(
            [&](auto r) {
              r.setSession(c.session);
              r.setSeq(c.nextSeq++);
              auto make = r.initMutate().initMake();
              make.setParent(kRootInode.value);
              make.setName(
                  {reinterpret_cast<const kj::byte*>(names.back().data()), names.back().size()});
              make.setMode(0040755);
            },
            slots.back());
      }
      rig.world.run(Duration(rig.world.random().below(3'000'000)));
      rig.restartMds(seed % 2 == 0 ? Crash::kPower : Crash::kProcess);
      rig.world.run(6s);  // calls on a connection lost to the power cut time out
      for (size_t i = 0; i < slots.size(); ++i) {
        REQUIRE(slots[i]->has_value());
        if ((*slots[i])->code() == Errc::kOk) made.push_back(names[i]);
      }
      c.rpc->disconnect();  // the server's end was lost in the power cut
      for (const auto& name : made) CHECK(c.lookup(kRootInode, name).code() == Errc::kOk);
      CHECK(rig.state().verify().empty());
    }
  }
}

TEST_CASE("an unlinked file lives until its last user closes it") {
  Rig rig;
  rig.startOsds(3);
  Client a(rig.world, "a"), b(rig.world, "b");
  REQUIRE(a.openSession().code() == Errc::kOk);
  REQUIRE(b.openSession().code() == Errc::kOk);
  const InodeId ino = inoOf(a.create(kRootInode, "f"));
  CHECK(b.open(ino).code() == Errc::kOk);
  CHECK(b.unlink(kRootInode, "f").code() == Errc::kOk);
  CHECK(a.getattr(ino).reply().getAttr().getNlink() == 0);
  CHECK(b.release(ino).code() == Errc::kOk);
  rig.world.run(1s);
  CHECK(a.getattr(ino).code() == Errc::kOk);
  // No other session can open it.
  CHECK(b.open(ino).code() == Errc::kStale);
  CHECK(a.release(ino).code() == Errc::kOk);
  CHECK(rig.until([&] { return !rig.state().inode(ino); }, 2s));
  CHECK(rig.until([&] { return rig.state().counts().garbage == 0; }, 2s));
  CHECK(rig.osds[0]->removed.size() + rig.osds[1]->removed.size() + rig.osds[2]->removed.size() ==
        1);
  CHECK(rig.state().verify().empty());
}

TEST_CASE("a change that is wanted only if it was done is answered, and not done") {
  Rig rig;
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  auto repeat = [&](const Change& change, uint64_t seq) {
    return c.ask([&](auto r) {
      r.setSeq(seq);
      r.setOnlyIfDone(true);
      change(r.initMutate());
    });
  };
  const auto one = changes::makeDirectory(kRootInode, "one");
  const uint64_t seq = c.nextSeq;
  REQUIRE(c.mutate(one).code() == Errc::kOk);
  CHECK(repeat(one, seq).code() == Errc::kOk);
  const auto two = changes::makeDirectory(kRootInode, "two");
  CHECK(repeat(two, seq + 1).code() == Errc::kCanceled);
  CHECK(c.mutate(two).code() == Errc::kCanceled);  // it was delayed on its way
  CHECK(c.lookup(kRootInode, "two").code() == Errc::kNotFound);
}

TEST_CASE("what is cut off an unlinked file is freed while it is open") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  const InodeId ino = inoOf(c.create(kRootInode, "f"));
  for (uint32_t first = 0; first < 5000; first += 1000)
    REQUIRE(c.allocate(ino, 1000, first).code() == Errc::kOk);
  REQUIRE(c.mutate(changes::commit(ino, 5000 * kChunkSize)).code() == Errc::kOk);
  CHECK(c.unlink(kRootInode, "f").code() == Errc::kOk);
  CHECK(c.mutate(changes::truncate(ino, 0)).code() == Errc::kOk);
  CHECK(rig.until([&] { return rig.state().inode(ino)->chunkCount == 0; }, 1s));
  CHECK(c.getattr(ino).code() == Errc::kOk);
}

TEST_CASE("a rename over an open file keeps it for those that have it open") {
  Rig rig;
  rig.startOsds(3);
  Client a(rig.world, "a"), b(rig.world, "b");
  REQUIRE(a.openSession().code() == Errc::kOk);
  REQUIRE(b.openSession().code() == Errc::kOk);
  const InodeId victim = inoOf(a.create(kRootInode, "old"));
  const InodeId fresh = inoOf(b.create(kRootInode, "new"));
  CHECK(b.rename(kRootInode, "new", "old").code() == Errc::kOk);
  CHECK(inoOf(a.lookup(kRootInode, "old")) == fresh);
  CHECK(a.getattr(victim).code() == Errc::kOk);
  CHECK(a.release(victim).code() == Errc::kOk);
  CHECK(rig.until([&] { return !rig.state().inode(victim); }, 2s));
}

TEST_CASE("what is no file is kept when it is removed, for a session that asks for that") {
  Rig rig;
  Client a(rig.world, "a"), b(rig.world, "b");
  REQUIRE(a.openSession().code() == Errc::kOk);
  REQUIRE(b.openSession().code() == Errc::kOk);
  auto remove = [](std::string name, bool keep) {
    return [=](schema::Mutation::Builder m) {
      changes::unlink(kRootInode, name)(m);
      m.getRemove().setDirectory(true);
      m.getRemove().setKeep(keep);
    };
  };
  const InodeId kept = inoOf(a.makeDirectory(kRootInode, "kept"));
  const InodeId replaced = inoOf(a.makeDirectory(kRootInode, "replaced"));
  const InodeId gone = inoOf(a.makeDirectory(kRootInode, "gone"));
  CHECK(a.mutate(remove("gone", false)).reply().getKept() == 0);
  CHECK_FALSE(rig.state().inode(gone));
  const uint64_t seq = a.nextSeq;
  CHECK(a.mutate(remove("kept", true)).reply().getKept() == kept.value);
  CHECK(inoOf(a.makeDirectory(kRootInode, "new")) != kept);
  auto got = a.mutate([](auto m) {
    changes::rename(kRootInode, "new", kRootInode, "replaced")(m);
    m.getRename().setKeep(true);
  });
  CHECK(got.reply().getKept() == replaced.value);
  rig.world.run(1s);
  CHECK(a.getattr(kept).reply().getAttr().getNlink() == 0);
  CHECK(b.open(kept).code() == Errc::kStale);
  // The reply is lost, and is sent again after a restart.
  const uint64_t next = std::exchange(a.nextSeq, seq);
  rig.restartMds(Crash::kProcess);
  CHECK(a.reclaim({replaced}).code() == Errc::kOk);
  CHECK(b.reclaim({}).code() == Errc::kOk);
  rig.world.run(1s);
  CHECK(a.mutate(remove("kept", true), seq).reply().getKept() == kept.value);
  a.nextSeq = next;
  CHECK(a.getattr(kept).code() == Errc::kOk);
  CHECK(a.getattr(replaced).code() == Errc::kOk);
  CHECK(a.release(replaced).code() == Errc::kOk);
  CHECK(rig.until([&] { return !rig.state().inode(replaced); }, 2s));
  CHECK(rig.state().verify().empty());
}

TEST_CASE("opening and unlinking at once: either the opener has the file, or it is told") {
  int kept = 0, refused = 0;
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    Rig rig(seed);
    rig.startOsds(3);
    Client a(rig.world, "a"), b(rig.world, "b");
    REQUIRE(a.openSession().code() == Errc::kOk);
    REQUIRE(b.openSession().code() == Errc::kOk);
    const InodeId ino = inoOf(a.create(kRootInode, "f"));
    REQUIRE(a.release(ino).code() == Errc::kOk);
    auto opened = std::make_shared<std::optional<Got>>();
    auto removed = std::make_shared<std::optional<Got>>();
    auto open = [&] {
      b.start(
          [&](auto r) {
            r.setSession(b.session);
            r.initOpen().setIno(ino.value);
          },
          opened);
    };
    auto unlink = [&] {
      a.start(
          [&](auto r) {
            r.setSession(a.session);
            r.setSeq(a.nextSeq++);
            auto remove = r.initMutate().initRemove();
            remove.setParent(kRootInode.value);
            remove.setName({reinterpret_cast<const kj::byte*>("f"), 1});
          },
          removed);
    };
    const bool openFirst = seed % 2 == 0;
    openFirst ? open() : unlink();
    rig.world.run(Duration(rig.world.random().below(300'000)));
    openFirst ? unlink() : open();
    REQUIRE(rig.until([&] { return opened->has_value() && removed->has_value(); }));
    CHECK((*removed)->code() == Errc::kOk);
    rig.world.run(1s);
    if ((*opened)->code() == Errc::kOk) {
      ++kept;
      CHECK(b.getattr(ino).code() == Errc::kOk);
      CHECK(b.release(ino).code() == Errc::kOk);
      CHECK(rig.until([&] { return !rig.state().inode(ino); }, 2s));
    } else {
      ++refused;
      CHECK((*opened)->code() == Errc::kStale);
    }
  }
  CHECK(kept > 0);
  CHECK(refused > 0);
}

TEST_CASE("after a restart nothing is freed that a session may still have open") {
  Rig rig;
  rig.startOsds(3);
  Client a(rig.world, "a"), b(rig.world, "b");
  REQUIRE(a.openSession().code() == Errc::kOk);
  REQUIRE(b.openSession().code() == Errc::kOk);
  const InodeId held = inoOf(a.create(kRootInode, "held"));
  const InodeId closed = inoOf(a.create(kRootInode, "closed"));
  REQUIRE(a.release(closed).code() == Errc::kOk);
  rig.restartMds(Crash::kProcess);
  REQUIRE(b.reclaim({}).code() == Errc::kOk);
  // a has not reclaimed yet, so changes to anything it may hold wait.
  auto removeHeld = b.startMutate(changes::unlink(kRootInode, "held"));
  auto removeClosed = b.startMutate(changes::unlink(kRootInode, "closed"));
  rig.world.run(1s);
  CHECK_FALSE(removeHeld->has_value());
  CHECK_FALSE(removeClosed->has_value());
  CHECK(rig.state().inode(held).has_value());
  REQUIRE(a.reclaim({held}).code() == Errc::kOk);
  REQUIRE(rig.until([&] { return removeHeld->has_value() && removeClosed->has_value(); }, 1s));
  CHECK((*removeHeld)->code() == Errc::kOk);
  CHECK((*removeClosed)->code() == Errc::kOk);
  CHECK(rig.until([&] { return !rig.state().inode(closed); }, 2s));
  CHECK(a.getattr(held).code() == Errc::kOk);
  CHECK(a.release(held).code() == Errc::kOk);
  CHECK(rig.until([&] { return !rig.state().inode(held); }, 2s));
  CHECK(rig.state().verify().empty());
}

TEST_CASE("a new file is not freed before its creator has heard that it has it open") {
  for (bool named : {false, true}) {
    CAPTURE(named);
    Rig rig;
    rig.startOsds(3);
    Client a(rig.world, "a"), b(rig.world, "b");
    REQUIRE(a.openSession().code() == Errc::kOk);
    REQUIRE(b.openSession().code() == Errc::kOk);
    auto make = [named](auto m) {
      changes::create(kRootInode, named ? "f" : "")(m);
      m.getMake().setUnnamed(!named);
    };
    const uint64_t seq = a.nextSeq;
    REQUIRE(a.mutate(make).code() == Errc::kOk);
    a.nextSeq = seq;  // as if the answer had been lost with the server
    rig.restartMds(Crash::kProcess);
    REQUIRE(a.reclaim({}).code() == Errc::kOk);
    REQUIRE(b.reclaim({}).code() == Errc::kOk);
    if (named) CHECK(b.unlink(kRootInode, "f").code() == Errc::kOk);
    rig.world.run(200ms);
    const InodeId ino = inoOf(a.mutate(make));
    rig.world.run(200ms);
    CHECK(a.getattr(ino).code() == Errc::kOk);
    CHECK(a.release(ino).code() == Errc::kOk);
    CHECK(rig.until([&] { return !rig.state().inode(ino); }, 1s));
  }
}

TEST_CASE("a silent session expires, and what it held is freed") {
  Rig rig;
  rig.startOsds(3);
  Client a(rig.world, "a"), b(rig.world, "b");
  REQUIRE(a.openSession().code() == Errc::kOk);
  REQUIRE(b.openSession().code() == Errc::kOk);
  const InodeId ino = inoOf(a.create(kRootInode, "f"));
  CHECK(b.unlink(kRootInode, "f").code() == Errc::kOk);
  auto keepalive = [&] { return b.ask([](auto r) { r.initKeepalive(); }).code() == Errc::kOk; };
  for (int i = 0; i < 9; ++i) {
    rig.world.run(1s);
    CHECK(keepalive());
  }
  CHECK(rig.state().inode(ino).has_value());
  for (int i = 0; i < 4; ++i) {
    rig.world.run(1s);
    CHECK(keepalive());
  }
  CHECK_FALSE(rig.state().inode(ino).has_value());
  CHECK(rig.mds->server().sessions().size() == 1);
  // The client learns of its expiry on any connection.
  CHECK(a.getattr(kRootInode).code() == Errc::kSessionExpired);
  CHECK(a.makeDirectory(kRootInode, "d").code() == Errc::kSessionExpired);
  // A new session is accepted.
  a.rpc->setIdentity({schema::Hello::Role::CLIENT, kCluster, 0});
  a.rpc->disconnect();
  CHECK(a.openSession().code() == Errc::kOk);
}

TEST_CASE("no session expires because the server was away") {
  Rig rig;
  Client a(rig.world, "a");
  REQUIRE(a.openSession().code() == Errc::kOk);
  SUBCASE("down") {
    rig.crashMds(Crash::kProcess);
    rig.world.run(60s);
    rig.startMds();
  }
  SUBCASE("stopped") {
    rig.world.pause(*rig.node);
    rig.world.run(60s);
    rig.world.resume(*rig.node);
  }
  rig.world.run(5s);
  CHECK(a.getattr(kRootInode).code() == Errc::kOk);
  rig.world.run(11s);
  CHECK(a.getattr(kRootInode).code() == Errc::kSessionExpired);
}

TEST_CASE("who has too many files open is told so, and not to try again for ever") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  const InodeId held = inoOf(c.create(kRootInode, "held"));
  const InodeId other = inoOf(c.create(kRootInode, "other"));
  REQUIRE(c.release(other).code() == Errc::kOk);
  std::vector<InodeId> many;
  for (uint64_t i = 0; i < Sessions::kMaxOpensPerSession; ++i) many.emplace_back(1'000'000 + i);
  REQUIRE(c.reclaim(many).code() == Errc::kOk);
  CHECK(c.open(other).code() == Errc::kTooManyFiles);
  CHECK(c.create(kRootInode, "new").code() == Errc::kTooManyFiles);
  CHECK(c.open(held).code() == Errc::kOk);
}

TEST_CASE("closing a session ends it at once") {
  Rig rig;
  rig.startOsds(3);
  Client a(rig.world, "a"), b(rig.world, "b");
  REQUIRE(a.openSession().code() == Errc::kOk);
  REQUIRE(b.openSession().code() == Errc::kOk);
  const InodeId ino = inoOf(a.create(kRootInode, "f"));
  CHECK(b.unlink(kRootInode, "f").code() == Errc::kOk);
  CHECK(a.ask([](auto r) { r.setSessionClose(); }).code() == Errc::kOk);
  CHECK(rig.until([&] { return !rig.state().inode(ino); }, 2s));
  CHECK(a.getattr(kRootInode).code() == Errc::kSessionExpired);
}

TEST_CASE("the log is trimmed while it is written, and a restart replays little") {
  Rig rig;
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  std::string value(60'000, 'v');
  for (int i = 0; i < 200; ++i) {  // 12 MB through a log of 4 MB
    auto got = c.mutate([&](auto m) {
      auto x = m.initSetxattr();
      x.setIno(kRootInode.value);
      x.setName({reinterpret_cast<const kj::byte*>("user.x"), 6});
      value[0] = static_cast<char>('a' + i % 26);
      x.setValue({reinterpret_cast<const kj::byte*>(value.data()), value.size()});
    });
    REQUIRE(got.code() == Errc::kOk);
  }
  rig.restartMds(Crash::kPower);
  c.rpc->disconnect();
  auto got = c.ask([&](auto r) {
    auto x = r.initGetxattr();
    x.setIno(kRootInode.value);
    x.setName({reinterpret_cast<const kj::byte*>("user.x"), 6});
  });
  auto bytes = got.reply().getData();
  CHECK(std::string(bytes.asChars().begin(), bytes.size()) == value);
}

TEST_CASE("a log that fails ends the server, and nothing was answered that is not there") {
  Rig rig;
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  REQUIRE(c.makeDirectory(kRootInode, "before").code() == Errc::kOk);
  rig.node->machine().disk.faults.writeError = 1;
  CHECK(c.makeDirectory(kRootInode, "lost").code() == Errc::kUnavailable);
  CHECK(rig.mds->failed().isSet());
  CHECK_FALSE(rig.mds->health());
  CHECK(c.makeDirectory(kRootInode, "after").code() == Errc::kUnavailable);
  rig.node->machine().disk.faults.writeError = 0;
  rig.restartMds(Crash::kProcess);
  CHECK(c.lookup(kRootInode, "before").code() == Errc::kOk);
  CHECK(c.lookup(kRootInode, "after").code() == Errc::kNotFound);
}

TEST_CASE("times go back with a clock that was far ahead, but not with a small step") {
  Rig rig;
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  auto made = [&](const char* name, Duration offset) {
    rig.node->reactor().simClock().setWallOffset(offset);
    return rig.state().inode(inoOf(c.makeDirectory(kRootInode, name)))->mtimeNs;
  };
  const int64_t future = made("future", 365 * 24h);
  CHECK(made("stepped", 365 * 24h - 10s) == future);
  SUBCASE("in the same run") {}
  SUBCASE("after a replay") {
    rig.restartMds(Crash::kProcess);
    REQUIRE(c.reclaim({}).code() == Errc::kOk);
  }
  const int64_t corrected = made("corrected", 0s);
  CHECK(corrected <= rig.node->reactor().wallNow());
  CHECK(made("later", 0s) > corrected);
  // Backups compare ctimes, so that of an inode still advances.
  CHECK(rig.state().inode(kRootInode)->ctimeNs > future);
  const std::string log = rig.world.logText(), warning = "the clock was set back";
  CHECK(log.contains(warning));
  CHECK(log.find(warning) == log.rfind(warning));
}

TEST_CASE("repeated reclaims cannot list open files without limit") {
  Rig rig;
  Client greedy(rig.world, "greedy"), other(rig.world, "other");
  REQUIRE(greedy.openSession().code() == Errc::kOk);
  REQUIRE(other.openSession().code() == Errc::kOk);
  std::vector<InodeId> files(Sessions::kMaxOpensPerSession / 4);
  uint64_t listed = 0;
  Errc code = Errc::kOk;
  while (code == Errc::kOk && listed < 3 * Sessions::kMaxOpensPerSession) {
    for (InodeId& ino : files) ino = InodeId(++listed);
    code = greedy.reclaim(files).code();
  }
  CHECK(code == Errc::kTooManyFiles);
  CHECK(listed > Sessions::kMaxOpensPerSession);
  CHECK(other.reclaim({kRootInode}).code() == Errc::kOk);
}

#include "tools/nbd/handshake.h"

#include <doctest/doctest.h>

#include <random>

using namespace cairn;
using namespace cairn::nbd;

namespace {

// A client that sends options and reads the replies one by one.
struct Talk {
  explicit Talk(Export what = {"vm1", 40960, false}) : Talk(Handshake(std::move(what))) {}
  explicit Talk(Handshake h, uint32_t clientFlags = kFixedNewstyle | kNoZeroes)
      : handshake(std::move(h)) {
    std::string flags;
    append(flags, clientFlags);
    if (handshake.wants() == flags.size()) give(flags);
  }
  std::string give(const std::string& bytes) {
    REQUIRE(handshake.wants() == bytes.size());
    return handshake.take({reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()});
  }
  struct Answer {
    OptionReply type;
    std::string data;
  };
  std::vector<Answer> ask(Option option, const std::string& data = {}) {
    std::string head;
    append(head, kOptionMagic);
    append(head, option);
    append(head, static_cast<uint32_t>(data.size()));
    std::string raw = give(head);
    if (!data.empty()) raw = give(data);
    std::vector<Answer> out;
    Reader in({reinterpret_cast<const uint8_t*>(raw.data()), raw.size()});
    while (in.ok && !in.complete()) {
      CHECK(in.take<uint64_t>() == kOptionReplyMagic);
      CHECK(in.take<uint32_t>() == static_cast<uint32_t>(option));
      const auto type = static_cast<OptionReply>(in.take<uint32_t>());
      out.push_back({type, in.text(in.take<uint32_t>())});
    }
    CHECK(in.ok);
    return out;
  }
  Handshake handshake;
};

std::string text(const std::string& s) {
  std::string out;
  append(out, static_cast<uint32_t>(s.size()));
  return out + s;
}

std::string goData(const std::string& name, std::initializer_list<Info> wanted = {}) {
  std::string out = text(name);
  append(out, static_cast<uint16_t>(wanted.size()));
  for (const Info i : wanted) append(out, i);
  return out;
}

std::string contextData(const std::string& name, std::initializer_list<std::string> queries) {
  std::string out = text(name);
  append(out, static_cast<uint32_t>(queries.size()));
  for (const auto& q : queries) out += text(q);
  return out;
}

}  // namespace

TEST_CASE("nbd: GO tells size, flags and block sizes, and begins the transmission") {
  Talk t;
  auto answers = t.ask(Option::kGo, goData("vm1", {Info::kBlockSize}));
  REQUIRE(answers.size() == 3);
  Reader in({reinterpret_cast<const uint8_t*>(answers[0].data.data()), answers[0].data.size()});
  CHECK(in.take<uint16_t>() == 0);
  CHECK(in.take<uint64_t>() == 40960);
  const auto flags = in.take<uint16_t>();
  CHECK((flags & (kSendFlush | kSendFua | kSendTrim | kSendWriteZeroes | kCanMultiConn)) ==
        (kSendFlush | kSendFua | kSendTrim | kSendWriteZeroes | kCanMultiConn));
  CHECK((flags & kReadOnly) == 0);
  CHECK(answers[1].data.size() == 14);
  CHECK(answers[2].type == OptionReply::kAck);
  CHECK(t.handshake.state() == Handshake::State::kServing);
}

TEST_CASE("nbd: INFO answers the same and goes on negotiating") {
  Talk t;
  CHECK(t.ask(Option::kInfo, goData("")).back().type == OptionReply::kAck);
  CHECK(t.handshake.state() == Handshake::State::kNegotiating);
}

TEST_CASE("nbd: an export of another name is refused, and the client may go on") {
  Talk t;
  CHECK(t.ask(Option::kGo, goData("vm2")).back().type == OptionReply::kUnknown);
  CHECK(t.ask(Option::kList).front().data == text("vm1"));
  CHECK(t.ask(Option::kGo, goData("")).back().type == OptionReply::kAck);
}

TEST_CASE("nbd: a read-only export offers nothing that changes it") {
  Talk t({"vm1", 4096, true});
  auto answers = t.ask(Option::kGo, goData("vm1"));
  Reader in({reinterpret_cast<const uint8_t*>(answers[0].data.data()), answers[0].data.size()});
  in.bytes(10);
  const auto flags = in.take<uint16_t>();
  CHECK((flags & kReadOnly) != 0);
  CHECK((flags & (kSendTrim | kSendWriteZeroes)) == 0);
}

TEST_CASE("nbd: base:allocation is agreed on after structured replies only") {
  Talk t;
  const std::string wanted = contextData("vm1", {"qemu:dirty-bitmap:x", std::string(kAllocation)});
  CHECK(t.ask(Option::kSetMetaContext, wanted).back().type == OptionReply::kInvalid);
  CHECK(t.ask(Option::kStructuredReply).back().type == OptionReply::kAck);
  auto answers = t.ask(Option::kSetMetaContext, wanted);
  REQUIRE(answers.size() == 2);
  CHECK(answers[0].data.substr(4) == kAllocation);
  t.ask(Option::kGo, goData("vm1"));
  CHECK(t.handshake.allocation());
}

TEST_CASE("nbd: what is cut off, too long or unknown gets an error and not a guess") {
  Talk t;
  CHECK(t.ask(Option::kGo, text("vm1")).back().type == OptionReply::kInvalid);
  CHECK(t.ask(Option::kGo, goData("vm1") + "x").back().type == OptionReply::kInvalid);
  CHECK(t.ask(Option::kList, "x").back().type == OptionReply::kInvalid);
  CHECK(t.ask(Option::kStartTls).back().type == OptionReply::kUnsupported);
  CHECK(t.handshake.state() == Handshake::State::kNegotiating);
  CHECK(t.ask(Option::kAbort).back().type == OptionReply::kAck);
  CHECK(t.handshake.state() == Handshake::State::kEnded);
}

TEST_CASE("nbd: the oldest way to begin is answered with size, flags and zeros") {
  Handshake h({"vm1", 40960, false});
  auto give = [&](const std::string& bytes) {
    REQUIRE(h.wants() == bytes.size());
    return h.take({reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()});
  };
  std::string flags, head;
  append(flags, uint32_t{kFixedNewstyle});
  append(head, kOptionMagic);
  append(head, Option::kExportName);
  append(head, uint32_t{3});
  give(flags);
  give(head);
  CHECK(give("vm1").size() == 8 + 2 + 124);
  CHECK(h.state() == Handshake::State::kServing);
}

TEST_CASE("nbd: before TLS, every option but STARTTLS and ABORT is refused") {
  Talk t(Handshake::beforeTls());
  for (uint32_t number = 3; number < 13; ++number) {
    if (static_cast<Option>(number) == Option::kStartTls) continue;
    const auto answers = t.ask(static_cast<Option>(number), goData(""));
    REQUIRE(answers.size() == 1);
    CHECK(answers[0].type == OptionReply::kTlsRequired);
  }
  CHECK(t.ask(Option::kStartTls, "x").back().type == OptionReply::kInvalid);
  CHECK(t.handshake.state() == Handshake::State::kNegotiating);
  CHECK(t.ask(Option::kStartTls).back().type == OptionReply::kAck);
  CHECK(t.handshake.state() == Handshake::State::kStartingTls);
  CHECK(t.handshake.noZeroes());
}

TEST_CASE("nbd: a client that cannot be told to use TLS is disconnected") {
  Talk oldest(Handshake::beforeTls());
  CHECK(oldest.ask(Option::kExportName).empty());
  CHECK(oldest.handshake.state() == Handshake::State::kEnded);
  CHECK(Talk(Handshake::beforeTls(), 0).handshake.state() == Handshake::State::kEnded);
}

TEST_CASE("nbd: inside TLS the negotiation goes on with an option, and TLS starts only once") {
  Talk t(Handshake::insideTls({"vm1", 40960, false}, true));
  CHECK(t.ask(Option::kStartTls).back().type == OptionReply::kInvalid);
  CHECK(t.ask(Option::kGo, goData("vm1")).back().type == OptionReply::kAck);
  CHECK(t.handshake.state() == Handshake::State::kServing);
}

TEST_CASE("nbd: random bytes end or go on, and never ask for more than 64 KiB") {
  std::mt19937 random(7);
  for (int round = 0; round < 2000; ++round) {
    Talk t;
    for (int i = 0; i < 8 && t.handshake.state() == Handshake::State::kNegotiating; ++i) {
      std::string data(random() % 40, '\0');
      for (char& c : data) c = static_cast<char>(random() % 4);
      std::string head;
      append(head, kOptionMagic);
      append(head, static_cast<uint32_t>(random() % 12));
      append(head, static_cast<uint32_t>(data.size()));
      t.give(head);
      if (!data.empty() && t.handshake.state() == Handshake::State::kNegotiating) t.give(data);
      CHECK(t.handshake.wants() <= 64 * kKiB);
    }
  }
}

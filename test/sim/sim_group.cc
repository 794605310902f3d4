#include "test/sim/sim_group.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "common/audit/seal.h"
#include "leveldb/env.h"
#include "mds/audit/archive.h"
#include "mds/audit/trail.h"

namespace cairn::sim::test {

constexpr const char* kUnwritable = "unwritable";

class SimGroup::Link final : public mds::Arbiter {
 public:
  Link(SimGroup& group, SimNode& node) : group_(group), node_(node) {}
  Task<Result<std::string>> read() override { return swap("", ""); }
  [[nodiscard]] std::string place() const override { return kArbiterHost; }

  Task<Result<std::string>> swap(std::string expected, std::string wanted) override {
    SimWorld& world = group_.world_;
    const auto change = [&value = group_.stored, expected, wanted] {
      if (value == expected) value = wanted;
    };
    if (!node_.alive()) co_return fail(Errc::kCanceled);
    co_await sleepFor(node_.reactor(), world.jittered(1ms, 5ms));
    const bool arrives = !world.network().isCut(node_.host(), kArbiterHost);
    if (!arrives || world.network().isCut(kArbiterHost, node_.host()) ||
        world.chance(group_.arbiterErrors)) {
      if (arrives && world.chance(0.7)) world.after(world.jittered(0s, 3s), change);
      co_await sleepFor(node_.reactor(), world.jittered(0s, 1s));
      co_return fail(Errc::kUnavailable, "no answer");
    }
    change();
    std::string value = group_.stored;
    co_await sleepFor(node_.reactor(), world.jittered(1ms, 5ms));
    co_return value;
  }

 private:
  SimGroup& group_;
  SimNode& node_;
};

// Adds the faults of mds.backup to a member's file system.
class SimGroup::Files final : public KvFactory, private leveldb::EnvWrapper {
 public:
  Files(SimGroup& group, size_t i, KvFactory& real)
      : EnvWrapper(&real.files()), group_(group), i_(i), real_(real) {}
  Result<std::unique_ptr<Kv>> open(Reactor& reactor, const std::string& path,
                                   KvOptions options) override {
    return real_.open(reactor, path, std::move(options));
  }
  Result<void> destroy(const std::string& path) override { return real_.destroy(path); }
  leveldb::Env& files() override { return *this; }
  leveldb::Env& secretFiles() override { return secret_; }

 private:
  struct Secret final : leveldb::EnvWrapper {
    using EnvWrapper::EnvWrapper;
    leveldb::Status NewWritableFile(const std::string& path,
                                    leveldb::WritableFile** file) override {
      if (path.starts_with(kUnwritable)) return leveldb::Status::IOError(path);
      return target()->NewWritableFile(path, file);
    }
  };

  leveldb::Status GetChildren(const std::string& path, std::vector<std::string>* names) override {
    const bool backup = path == group_.options_.server.backup.directory;
    if (backup && group_.backupFails.contains(i_)) return leveldb::Status::IOError(path);
    if (backup && group_.backupHangs.contains(i_)) {
      // Delays the end of the offloaded work that makes this call.
      Duration& latency = group_.node(i_).reactor().offloadLatency;
      latency = 2min;
      group_.world_.after(
          0s, [&latency, usual = group_.nodeOptions_.offloadLatency] { latency = usual; });
    }
    return target()->GetChildren(path, names);
  }

  SimGroup& group_;
  const size_t i_;
  KvFactory& real_;
  Secret secret_{&real_.secretFiles()};
};

SimGroup::SimGroup(SimWorld& world, size_t members, mds::MdsOptions options, NodeOptions node)
    : world_(world),
      options_(std::move(options)),
      nodeOptions_(std::move(node)),
      members_(members) {}

void SimGroup::enroll(size_t i) {
  Process& p = members_[i];
  Env& env = *p.env;
  static_cast<void>(env.kv.files().CreateDir(p.directory));
  const auto file =
      founding_ ? mds::MemberFile{env.random.next(), *founding_}
                : mds::MemberFile::ofFounder(env.random, options_.cluster, address(i).text(), {});
  if (!std::exchange(founding_, file.record))
    REQUIRE(mds::StateMachine::open(env, p.directory + "/meta", kMiB, true).has_value());
  REQUIRE(file.save(env.kv.files(), p.directory).has_value());
}

void SimGroup::start(size_t i) {
  Process& p = members_[i];
  NodeOptions node = nodeOptions_;
  node.name = host(i);
  if (i % 2 == 0) node.driftPpm = -node.driftPpm;
  if (world_.nodes().size() % 2 == 0) std::ranges::reverse(node.diskKeys);
  p.node = &world_.addNode(host(i), node);
  const Env e = p.node->env();
  p.files = std::make_unique<Files>(*this, i, e.kv);
  p.env.emplace(e.reactor, e.random, e.network, e.disk, *p.files, e.buffers, e.log, e.metrics,
                e.keys, e.diskKeys);
  p.arbiter = std::make_unique<Link>(*this, *p.node);
  if (!std::exchange(p.enrolled, true)) enroll(i);
  mds::MemberOptions o{.mds = options_, .address = address(i).text(), .catchUpBytes = 16 * kKiB};
  if (advertised.contains(i)) o.address = advertised[i];
  o.preferred = preferred.contains(i);
  if (dumpsFail.contains(i)) o.mds.server.backup = {.directory = kUnwritable};
  o.mds.directory = p.directory;
  o.mds.listen = address(i);
  o.mds.server.audit = {.on = true, .sealInterval = 2s};
  auto started = world_.await(*p.node, mds::Member::start(*p.env, std::move(o), *p.arbiter));
  REQUIRE_MESSAGE(started.has_value(), host(i), " does not come up");
  REQUIRE_MESSAGE(started->has_value(), host(i), ": ", started->error().text());
  p.daemon = std::move(**started);
}

void SimGroup::end(size_t i) {
  Process& p = members_[i];
  if (!p.daemon) return;
  CHECK_MESSAGE(world_.await(*p.node, p.daemon->stop()), host(i), ": stop hangs");
  p.daemon.reset();
  CHECK_MESSAGE(world_.drain(*p.node), host(i), ": tasks are left");
  world_.kill(*p.node);
}

void SimGroup::loseDisk(size_t i) {
  members_[i].directory += "'";
  members_[i].enrolled = false;
}

mds::GroupRecord SimGroup::record() const {
  return mds::GroupRecord::decode(stored).value();
}

std::optional<size_t> SimGroup::leader() const {
  for (size_t i = 0; i < size(); ++i)
    if (running(i) && members_[i].node->alive() && member(i).answers()) return i;
  return std::nullopt;
}

void SimGroup::settle() {
  for (size_t i = 0; i < size(); ++i)
    if (!running(i)) start(i);
  const auto whole = [this] {
    const auto i = leader();
    if (!i) return false;
    const mds::GroupRecord& record = member(*i).replica().record();
    return record.members.size() == size() && std::ranges::all_of(members_, [&](const Process& p) {
             return record.isInSync(p.daemon->replica().token()) && p.daemon->health();
           });
  };
  REQUIRE_MESSAGE(runUntil(whole, 60s), "the group does not come into sync: ", stored);
}

const char* SimGroup::observe() {
  size_t answering = 0;
  if (!stored.empty() && stored != observed_.first) observed_ = {stored, record()};
  for (const Process& p : members_) {
    if (!p.daemon || !p.node->alive() || !p.daemon->replica().hasData()) continue;
    if (p.daemon->failed().isSet()) return p.daemon->failure().message.c_str();
    const mds::LogPosition at = p.daemon->replica().applied();
    if (epochs_.try_emplace(at.index, at.epoch).first->second != at.epoch)
      return "two members applied different commands";
    if (const auto [index, epoch] = *epochs_.rbegin();
        observed_.second.isInSync(p.daemon->replica().token()) &&
        !p.daemon->replica().log().holds({index, epoch}))
      return "a member in sync lacks an applied command";
    if (!p.daemon->answers()) continue;
    if (++answering > 1) return "two members answer";
    if (at.index < epochs_.rbegin()->first) return "the leader lacks an applied command";
  }
  return nullptr;
}

bool SimGroup::runUntil(const std::function<bool()>& done, Duration limit) {
  const char* broken = nullptr;
  const bool reached = world_.runUntil([&] { return (broken = observe()) || done(); }, limit);
  if (broken != nullptr) FAIL(std::string(broken));
  return reached;
}

void SimGroup::checkCopies() {
  const auto level = [this] {
    return std::ranges::all_of(members_, [this](const Process& p) {
      return p.daemon->replica().applied().index == epochs_.rbegin()->first;
    });
  };
  REQUIRE_MESSAGE(runUntil(level, 10s), "the followers stay behind");
  std::set<std::map<std::string, std::string>> databases;
  for (Process& p : members_) {
    std::map<std::string, std::string> all;
    const auto records = p.daemon->replica().state().records().value();
    for (records->seek(""); records->valid(); records->next())
      all.emplace(records->key(), records->value());
    databases.insert(std::move(all));
    checkTrail(p);
  }
  CHECK_MESSAGE(databases.size() == 1, "the databases differ");
}

void SimGroup::checkTrail(Process& p) {
  const uint64_t archived = p.daemon->replica().state().trail().archived();
  mds::AuditArchive archive(p.env->kv.secretFiles(), p.directory + "/audit", kMiB);
  REQUIRE(archive.list().has_value());
  uint64_t last = 0;
  std::optional<audit::Seal> previous;
  for (mds::AuditSearch search{.oldestFirst = true, .next = 1}; search.next <= archived;) {
    archive.search(search, archived);
    const auto records = audit::decodeRun(std::exchange(search.found, "")).value();
    for (const audit::Record& record : records) {
      REQUIRE(record.number == ++last);
      if (record.op != audit::kSealOp) continue;
      const auto seal = audit::Seal::decode(record.detail);
      if (previous) CHECK_MESSAGE((seal->key == previous->nextKey), "the sealing key was lost");
      previous = seal;
    }
  }
  CHECK(last >= archived);
}

}  // namespace cairn::sim::test

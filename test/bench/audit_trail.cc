// Writes a large audit trail for audit.py, with the code that the MDS uses.
//
//   find /usr | audit_trail DIRECTORY RECORDS
//
// Each path is created, written and removed, below /1, then below /2, and so on.
#include <iostream>

#include "common/kv/kv.h"
#include "common/reactor/clock.h"
#include "mds/audit/archive.h"
#include "mds/audit/sealing_key.h"

int main(int argc, char** argv) {
  using namespace cairn;
  std::vector<std::string> paths;
  for (std::string line; argc == 3 && std::getline(std::cin, line);) paths.push_back(line);
  if (paths.empty()) {
    std::cerr << "usage: find /usr | audit_trail DIRECTORY RECORDS\n";
    return 2;
  }
  const std::string directory = argv[1];
  const auto host = makeLevelKvFactory();
  mds::AuditArchive archive(host->files(), directory, 8 * kMiB);
  SeededRandom random(1);
  audit::Digest head{};
  std::optional<audit::Seal> seal;
  std::string run;
  uint64_t last = 0;
  int64_t timeUs = (std::chrono::system_clock::now() - 24h).time_since_epoch() / 1us;
  auto add = [&](audit::Record record) {
    record.number = ++last;
    record.timeUs = timeUs += static_cast<int64_t>(random.below(2000));
    audit::appendToRun(run, record.encode());
    head = audit::chain(head, record.encode());
  };
  audit::Record change;
  change.host = "workstation";
  change.address = "192.0.2.7";
  change.mount = "/mnt/cairn";
  change.process = "rsync";
  while (last < std::stoull(argv[2])) {
    const audit::Digest before = head;
    change.uid = change.gid = change.pid = 1000 + static_cast<uint32_t>(random.below(50));
    while (run.size() < audit::kRunBytes) {
      change.path =
          "/" + std::to_string(1 + change.ino / paths.size()) + paths[change.ino % paths.size()];
      ++change.ino;
      for (const char* op : {"create", "write", "unlink"}) {
        change.op = op;
        add(change);
      }
    }
    audit::Seal next{.cluster = {}, .number = last, .timeUs = timeUs, .head = head};
    if (seal) next.previous = audit::sha256(seal->encode());
    next.sign(mds::advanceSealingKey(host->files(), directory + "/key", seal, {}).value());
    audit::Record sealed;
    sealed.op = audit::kSealOp;
    sealed.detail = seal.emplace(next).encode();
    add(sealed);
    archive.append(before, std::exchange(run, "")).value();
  }
}

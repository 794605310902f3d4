// Latencies and faults of simulated hosts. Faults are off by default. The test harness may change
// these values between two events of the simulation. A change applies from the next operation on.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/units.h"

namespace cairn::sim {

// How a node (a simulated process) ends.
enum class Crash : uint8_t {
  kProcess,  // SIGKILL: unsynced data survives, as in a page cache, and peers are disconnected
  kPower,    // power loss of the host: some unsynced data is lost, and peers are not notified
};

// The link from one host to another, in one direction. These options cannot cut or heal a link. Use
// SimFabric to do that. When SimFabric heals a link, it also resumes the traffic that was waiting.
struct LinkOptions {
  Duration latency = 40us;
  Duration jitter = 20us;  // uniform random extra latency per segment; order is kept
  uint64_t bytesPerSec = 1'200'000'000;
  Duration clog{};  // extra latency, to simulate congestion
  // If traffic is blocked for this long, the sender's connection breaks, as TCP's does after its
  // last retransmission. Zero: never.
  Duration resetAfter{};
};

struct DiskOptions {
  Duration readLatency = 80us;
  Duration writeLatency = 60us;
  Duration syncLatency = 100us;
  Duration jitter = 40us;  // uniform random extra latency, so operations complete in any order
  uint64_t bytesPerSec = 1'500'000'000;
  // Each write to the file with this path takes `slowWrite` longer.
  std::string slowFile = {};
  Duration slowWrite{};
};

// Probabilities are per operation, 0..1.
struct DiskFaults {
  double readError = 0;    // kIo
  double writeError = 0;   // kIo; a part of the write may be stored
  double syncError = 0;    // kIo; nothing became durable
  double flipOnRead = 0;   // a read returns one wrong bit; the stored bytes are right
  double flipOnWrite = 0;  // one stored bit is wrong
  double lostWrite = 0;    // a write reports success, but stores nothing
  double misdirected = 0;  // a write is stored at a random block of the same file
  double unreadable = 0;   // after a write, one of its blocks gives kIo until it is rewritten
  // If `file` is not empty, the faults above hit only the file with that path. In that file, reads
  // and writes that start before byte offset `from` are not affected.
  std::string file = {};
  uint64_t from = 0;
  // The probability that a power loss leaves an unsynced block with a mix of old and new 512-byte
  // sectors.
  double tornBlock = 0.25;
  // Creating a file gives kNoSpace if the total size of all files would exceed this limit.
  std::optional<uint64_t> capacityBytes = {};
  bool noSpace = false;  // if true, every write gives kNoSpace, as on a full thin-provisioned disk
  struct BadRange {
    std::string path = {};
    uint64_t offset = 0;
    uint64_t bytes = 0;
    bool reads = true;
    bool writes = true;
    bool untilWritten = false;  // if true, a write heals the range, like a remapped sector
  };
  // Ranges in which accesses always give kIo. The flags `reads` and `writes` choose the accesses.
  std::vector<BadRange> bad = {};
};

// Faults of the file system that LevelDB sees.
struct KvFaults {
  double syncError = 0;
  double appendError = 0;
  // An append gives ENOSPC if the total size of all files would exceed this limit.
  std::optional<uint64_t> capacityBytes = {};
  // A power loss may lose the last bytes appended to a file. With this probability the file keeps
  // its size, and the lost bytes read as zeros. Otherwise the file is truncated.
  double zeroTail = 0.125;
};

}  // namespace cairn::sim

// The services that a daemon uses. main() creates one Env and passes it down; the simulator creates
// one for each simulated process. An Env owns nothing, and all these objects outlive the daemon.
#pragma once

namespace cairn {

class Reactor;
class Random;
class Network;
class Disk;
class KvFactory;
class BufferPool;
class Log;
class MetricsRegistry;
class ClusterKeys;

struct Env {
  Reactor& reactor;
  Random& random;
  Network& network;
  Disk& disk;
  KvFactory& kv;
  BufferPool& buffers;
  Log& log;
  MetricsRegistry& metrics;
  ClusterKeys* keys = nullptr;  // null: the cluster key is neither proved nor required
};

}  // namespace cairn

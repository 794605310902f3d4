// The services that a daemon uses. main() creates one Env and passes it down; the simulator creates
// one for each simulated process. An Env owns nothing, and the services outlive the daemon.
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
  // If null, this process neither proves that it has the cluster key nor asks peers to prove it.
  ClusterKeys* keys = nullptr;
};

}  // namespace cairn

// The services that a daemon uses. main() creates one Env and passes it down. The simulator creates
// one Env for each simulated process. An Env does not own the services; they outlive the daemon.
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
class DiskKeys;

struct Env {
  Reactor& reactor;
  Random& random;
  Network& network;
  Disk& disk;
  KvFactory& kv;
  BufferPool& buffers;
  Log& log;
  MetricsRegistry& metrics;
  // If null, authentication is off: this process does not prove that it has the cluster key, and
  // does not ask its peers for such a proof.
  ClusterKeys* keys = nullptr;
  // If null, this process stores its data without encryption. `kv` must have been created with the
  // same disk keys.
  const DiskKeys* diskKeys = nullptr;
};

}  // namespace cairn

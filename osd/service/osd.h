// A complete OSD: its store, its link to the MDS and its service. cairn-osd runs one per process;
// the simulator runs many in one thread.
//
//   auto osd = co_await Osd::start(env, options, stopping);   // store open, port listening
//   co_await osd->settled().wait();                           // joined, or failed
//   ...
//   co_await osd->stop();
//
// The OSD serves data only after the MDS has registered it, and only while it holds a lease on the
// cluster map. One reactor thread.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/base/env.h"
#include "common/disk/watched_disk.h"
#include "common/wire/rpc.h"
#include "osd/devices/monitor.h"
#include "osd/service/disk_health.h"
#include "osd/service/map_state.h"
#include "osd/service/mds_link.h"
#include "osd/service/new_store.h"
#include "osd/service/service.h"
#include "osd/store.h"

namespace cairn::osd {

struct OsdOptions {
  StoreOptions store;
  Endpoint listen;
  // Optional. Returns this machine's address in osd.peer_network, or "" while it has none.
  std::function<std::string()> peerHost;
  MdsLinkOptions link;  // if link.incarnation is 0, a random one is chosen
  ServiceOptions service;
  // Each mount stays connected, so an OSD must allow as many connections as the MDS does
  // (mds/server/mds.h).
  RpcLimits limits{.maxConnections = 65536 + 8192};
  DiskHealthOptions disk;
  // The time limit for each of two waits that precede the creation of a store:
  //  - The OSD waits for an MDS to tell the cluster's id.
  //  - If the map has another OSD at the same address, the new OSD waits until the other OSD is
  //    marked down.
  Duration joinPatience = 15s;
  Replace replace = Replace::kNever;
  ScanDevices scanDevices = {};  // optional; without it, heartbeats have no DiskReport
  bool diskWarnings = true;

  // Copies the *live* settings, which can change without a restart, from `config` into these
  // options. Requires: `store` is set. Errors: kInvalid.
  Result<void> takeLiveSettings(const Config& config);
};

class Osd {
 public:
  // Opens the store. If there is none, asks the MDS for the cluster's id and creates a store. Then
  // starts listening. The OSD joins the cluster in the background. Setting `stopping` cancels the
  // wait for an MDS (kCanceled). A store is created only if the port in options.listen is free. A
  // failure leaves no partial store.
  // `addresses` is called with the listening port. It returns the addresses at which other hosts
  // may be able to reach this OSD, with the likeliest address first. If `addresses` is not set, the
  // host of options.listen is used. `env` must outlive the Osd.
  using Addresses = std::function<Result<std::vector<Endpoint>>(uint16_t port)>;
  static Task<Result<std::unique_ptr<Osd>>> start(Env& env, OsdOptions options, Event& stopping,
                                                  Addresses addresses = {});
  ~Osd();  // requires: stop() has completed
  Osd(const Osd&) = delete;
  Osd& operator=(const Osd&) = delete;

  // Refuses new requests, ends running ones, and closes the store. Call once.
  Task<void> stop();

  // Set when the OSD has joined the cluster or has failed: see failure().
  [[nodiscard]] Event& settled() { return settled_; }
  // Set on a fatal error: the store failed, or the cluster rejects this OSD.
  [[nodiscard]] Event& failed() { return failed_; }
  [[nodiscard]] const Error& failure() const { return failure_; }
  // For /healthz: succeeds if the OSD has not failed, its disk and bucket respond, and
  // it holds a lease on the cluster map.
  [[nodiscard]] Result<void> health() const;

  [[nodiscard]] OsdId id() const { return map_.self(); }
  [[nodiscard]] uint16_t port() const { return server_.port(); }
  // The address that this OSD has registered with the MDS.
  [[nodiscard]] const std::string& address() const { return link_.address(); }
  [[nodiscard]] Store& store() { return *store_; }
  [[nodiscard]] const MapState& map() const { return map_; }
  [[nodiscard]] const Service& service() const { return service_; }

 private:
  // The Env of the store and the service, with the disk wrapped in a WatchedDisk.
  struct Watched {
    explicit Watched(Env& env);
    WatchedDisk disk;
    Env env;
  };
  Osd(std::unique_ptr<Watched> watched, OsdOptions options, std::unique_ptr<Store> store);
  static Task<Result<std::unique_ptr<Store>>> openOrCreate(Env& env, const OsdOptions& options,
                                                           Event& stopping,
                                                           const Addresses& addresses);
  static Task<Result<Uuid>> clusterToJoin(Env& env, const OsdOptions& options, Event& stopping,
                                          std::vector<Endpoint> addresses);
  Result<void> serve(const Addresses& addresses);
  MdsLinkOptions linkOptions();
  void useSettings();
  Result<Endpoint> listenForPeers();
  [[nodiscard]] Result<void> fit() const;
  Task<void> keepJoined();
  Task<void> limitBucketWaits(ObjectStore& objects, Event& closed);
  void giveUp(const Error& error);

  const std::unique_ptr<Watched> watched_;
  Env& env_;
  const OsdOptions options_;
  std::unique_ptr<Store> store_;
  MapState map_;
  DiskHealth disk_;
  DeviceMonitor devices_{env_.reactor, watched_->disk.totals()};
  MdsLink link_;
  Service service_;
  RpcServer server_;
  Event settled_, failed_;
  Error failure_;
  TaskScope scope_;
};

}  // namespace cairn::osd

// `cairn pool create`, `cairn layout get/set`, `cairn stat`: pools, and where a file's data lies.
#include <sys/stat.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <limits>
#include <optional>

#include "common/base/text.h"
#include "common/cluster/domains.h"
#include "common/config/config.h"
#include "common/schema/osd.capnp.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/erasure_code.h"
#include "tools/cairn/output.h"
#include "tools/cairn/plan.h"
#include "tools/cairn/pool_set.h"
#include "tools/cairn/pool_show.h"
#include "tools/cairn/tier.h"

namespace cairn::tools {

void addPoolLs(CLI::App& pool, int& exitCode);
void addPoolMigrate(CLI::App& pool, int& exitCode);

namespace {

struct PoolOptions {
  Target target;
  std::string name, deviceClass = "any", failureDomain = "auto", compression = "none";
  std::optional<std::string> ec, stripeUnit;
  std::string primaryDomain;
  unsigned replicas = 3, minSize = 0, groups = 0, perDomain = 0, ssdCopies = 0;
  bool dryRun = false;
};

struct Redundancy {
  uint16_t replicas = 0;
  ErasureCode code;         // used if `replicas` is 0
  uint32_t stripeUnit = 0;  // 0: the default

  [[nodiscard]] std::string text() const {
    if (replicas != 0) return std::to_string(replicas) + (replicas == 1 ? " copy" : " copies");
    return std::to_string(code.data) + " data and " + std::to_string(code.parity) +
           " parity shards";
  }
};

Result<Redundancy> redundancyOf(const PoolOptions& o) {
  Redundancy r;
  if (!o.ec) {
    r.replicas = static_cast<uint16_t>(o.replicas);
    return r;
  }
  auto code = parseErasureCode(*o.ec);
  TRY(code);
  r.code = *code;
  if (!o.stripeUnit) return r;
  auto bytes = parseBytes(*o.stripeUnit);
  TRY(bytes);
  if (*bytes == 0 || *bytes > std::numeric_limits<uint32_t>::max())
    return fail(Errc::kInvalid,
                "a stripe unit is a power of two from 4 KiB to 1 MiB, not " + *o.stripeUnit);
  r.stripeUnit = static_cast<uint32_t>(*bytes);
  return r;
}

// An MDS of an older release ignores some options without an error.
void warnOfIgnoredOptions(const PoolOptions& o, const Pool& made) {
  const auto warn = [&](const char* setting, const std::string& value) {
    std::cerr << "warning: the metadata server is too old for " << setting
              << ". Upgrade it, then run: cairn pool set " << o.name << " " << setting << "="
              << value << "\n";
  };
  if (compressionName(made.compression) != o.compression) warn("compression", o.compression);
  if (o.perDomain > made.perDomain) warn("per-domain", std::to_string(o.perDomain));
  if (o.ssdCopies != made.ssdCopies) warn("ssd-copies", std::to_string(o.ssdCopies));
  if (made.primaryDomain != o.primaryDomain) warn("primary-domain", quotedName(o.primaryDomain));
}

// Prints the weaknesses of a new pool. The MDS judges if it can store data (mds/server/status.cc).
void warnAboutPool(const ClusterView& view, const Pool& made) {
  const std::string& pool = made.name;
  warnOfStall(made);
  if (const std::string text = wrongClassesText(view.map, made); !text.empty())
    std::cerr << "warning: " << text << "\n";
  std::set<std::string> hosts;
  for (const auto& [id, osd] : view.map.osds)
    if (isUsable(osd, made)) hosts.insert(osd.host);
  if (hosts.size() > 1 && toleranceOf(view.map, made, schema::FailureDomain::OSD).withoutLoss > 0 &&
      made.failureDomain == schema::FailureDomain::OSD &&
      toleranceOf(view.map, made, schema::FailureDomain::HOST).withoutLoss == 0)
    std::cerr << "warning: pool " << pool
              << " does not survive the loss of a host; see cairn-placement(7)\n";
  for (const std::string& problem : view.problems)
    if (problem.starts_with("pool " + pool + " needs "))
      std::cerr << "warning: " << printable(problem)
                << ". Until then it stores nothing, and the cluster's health is unavailable; to "
                   "remove it: cairn pool rm "
                << pool << "\n";
}

void writeNewPool(const PoolOptions& o, const Redundancy& redundancy,
                  schema::PoolCreate::Builder p) {
  const Compression method = compressionNamed(o.compression).value();
  p.setName(o.name);
  p.setReplicas(redundancy.replicas);
  p.setEcData(redundancy.code.data);
  p.setEcParity(redundancy.code.parity);
  p.setStripeUnit(redundancy.stripeUnit);
  p.setMinSize(static_cast<uint16_t>(o.minSize));
  p.setPgCount(o.groups);
  p.setCompression(static_cast<uint8_t>(method));
  p.setAnyClass(o.deviceClass == "any");
  p.setDeviceClass(classNamed(o.deviceClass).value_or(schema::DeviceClass::SSD));
  const bool chosen = o.failureDomain != "auto";
  const bool impliesHost = !chosen && (o.perDomain != 0 || !o.primaryDomain.empty());
  p.setAutoDomain(!chosen && !impliesHost);
  p.setFailureDomain(failureDomainNamed(impliesHost ? "host" : o.failureDomain));
  p.setPerDomain(static_cast<uint16_t>(o.perDomain));
  if (!o.primaryDomain.empty()) p.setPrimaryDomain(o.primaryDomain);
  p.setSsdCopies(static_cast<uint16_t>(o.ssdCopies));
}

Task<Result<void>> createPool(Env& env, std::vector<Endpoint> servers, const PoolOptions& o,
                              Redundancy redundancy) {
  MdsConnection connection(env, std::move(servers));
  auto reply = co_await connection.ask([&](schema::MdsRequest::Builder b) {
    writeNewPool(o, redundancy, b.initMutate().initPoolCreate());
  });
  ClusterView view;
  if (reply) view = (co_await fetchView(connection)).value_or(ClusterView{});
  co_await connection.close();
  CO_TRY(reply);
  const Pool* made = view.map.poolByName(o.name);
  if (made != nullptr) {
    warnOfIgnoredOptions(o, *made);
    warnAboutPool(view, *made);
  }
  if (o.deviceClass == "cloud" && redundancy.replicas == 1)
    std::cerr
        << "warning: the objects in a bucket cannot be read without the directory of their "
           "OSD. With one copy, keep that directory on redundant storage; see cairn-cloud(7)\n";
  std::cout << "pool " << o.name << " keeps " << redundancy.text()
            << (made != nullptr && made->perDomain > 1 ? ", " + placementText(*made) : "")
            << "; new files use it under directories with: cairn layout set DIR --pool " << o.name
            << "\n";
  co_return Result<void>{};
}

// An inode as the MDS knows it.
struct FileView {
  ClusterView cluster;
  PoolId pool;
  uint64_t ino = 0, size = 0;
  uint32_t mode = 0, nlink = 0, uid = 0, gid = 0;
  int64_t mtimeNs = 0;
  uint32_t chunkCount = 0;
};

Task<Result<FileView>> lookAt(MdsConnection& connection, InodeId ino) {
  auto status = co_await connection.ask([](schema::MdsRequest::Builder b) { b.setStatus(); });
  CO_TRY(status);
  auto attr =
      co_await connection.ask([ino](schema::MdsRequest::Builder b) { b.setGetattr(ino.value); });
  CO_TRY(attr);
  FileView f;
  f.cluster = ClusterView::read(status->body<schema::MdsReply>().getStatus());
  auto a = attr->body<schema::MdsReply>().getAttr();
  f.pool = PoolId(a.getPool());
  f.ino = a.getIno();
  f.size = a.getSize();
  f.mode = a.getMode();
  f.nlink = a.getNlink();
  f.uid = a.getUid();
  f.gid = a.getGid();
  f.mtimeNs = a.getMtimeNs();
  f.chunkCount = a.getChunkCount();
  co_return f;
}

std::string poolName(const FileView& f, PoolId id) {
  const Pool* p = f.cluster.map.pool(id);
  return p == nullptr ? "pool " + std::to_string(id.value) : p->name;
}

Task<Result<void>> layoutGet(Env& env, MountedPath at, std::string path, bool asJson) {
  MdsConnection connection(env, at.servers);
  auto f = co_await lookAt(connection, at.ino);
  co_await connection.close();
  CO_TRY(f);
  const Pool* p = f->cluster.map.pool(f->pool);
  std::string redundancy = p == nullptr ? "?" : p->redundancy();
  const uint32_t stripeUnit = p == nullptr ? 0 : p->stripeUnit;
  nlohmann::json j = {
      {"pool", poolName(*f, f->pool)}, {"redundancy", redundancy}, {"chunk_bytes", kChunkSize}};
  std::string rule;
  CO_TRY(co_await tier::describe(env, at, path, j, rule));
  if (asJson) {
    if (stripeUnit != 0) j["stripe_unit_bytes"] = stripeUnit;
    setName(j, "path", path);
    printJson(j);
  } else
    std::cout << shownName(path) << ": pool " << poolName(*f, f->pool) << " (" << redundancy
              << "), chunks of " << formatBytes(kChunkSize)
              << (stripeUnit == 0 ? "" : ", stripe units of " + formatBytes(stripeUnit))
              << (at.isDirectory ? "; new files in it inherit this" : "") << "\n"
              << rule;
  co_return Result<void>{};
}

Task<Result<void>> layoutSet(Env& env, MountedPath at, std::string path, std::string pool) {
  if (!at.isDirectory)
    co_return fail(
        Errc::kNotDirectory,
        quotedName(path) +
            ": a layout is set on a directory and used by the files made in it afterwards");
  MdsConnection connection(env, at.servers);
  auto reply = co_await connection.ask([&](schema::MdsRequest::Builder b) {
    auto s = b.initMutate().initSetLayout();
    s.setIno(at.ino.value);
    s.setPool(pool);
  });
  co_await connection.close();
  CO_TRY(reply);
  std::cout << "new files under " << shownName(path) << " use pool " << pool
            << "; existing files stay where they are\n";
  co_return Result<void>{};
}

struct ChunkView {
  uint32_t index = 0;
  ChunkId id;
  PoolId pool;
  PgIndex pg;
  std::vector<OsdId> osds;
  std::vector<unsigned> shards;       // the shard of each OSD; empty in a replicated pool
  std::vector<std::string> versions;  // as reported by each OSD
};

// Asks every OSD of the chunk's group for its version.
Task<void> askVersions(Env& env, const FileView& f, ChunkView& chunk) {
  for (OsdId id : chunk.osds) {
    const OsdEntry* osd = f.cluster.map.osd(id);
    auto to = osd == nullptr ? Result<Endpoint>(fail(Errc::kNotFound)) : parseEndpoint(osd->addr);
    if (!to) {
      chunk.versions.emplace_back("?");
      continue;
    }
    RpcClient::Options options;
    options.to = *to;
    options.connectTimeout = 1s;
    RpcClient client(env, std::move(options));
    OutMessage m;
    auto body = m.body<schema::OsdRequest>();
    body.setPool(chunk.pool.value);
    body.setPg(chunk.pg.value);
    auto group = f.cluster.map.group(chunk.pool, chunk.pg);
    if (group) body.setPgEpoch((*group)->epoch.value);
    body.initStat().setChunk(chunk.id.value);
    auto reply = co_await client.call(std::move(m), 2s);
    if (!reply) {
      chunk.versions.push_back(reply.error().text());
    } else {
      auto s = reply->body<schema::OsdReply>().getStat();
      chunk.versions.push_back(s.getExists() ? std::to_string(s.getVersion()) : "none");
    }
    co_await client.close();
  }
}

// The pool of all chunks; if they lie in several, or there are none, the pool of new chunks.
PoolId dataPool(const FileView& f, const std::vector<ChunkView>& chunks) {
  std::set<PoolId> pools;
  for (const ChunkView& c : chunks)
    if (c.index * kChunkSize < f.size) pools.insert(c.pool);
  return pools.size() == 1 ? *pools.begin() : f.pool;
}

void printFile(const std::string& path, const FileView& f, const std::vector<ChunkView>& chunks) {
  char mode[8];
  std::snprintf(mode, sizeof mode, "%06o", f.mode);
  std::cout << shownName(path) << "\n  inode " << f.ino << ", mode " << mode << ", links "
            << f.nlink << ", owner " << f.uid << ":" << f.gid << "\n  size " << f.size << " bytes ("
            << formatBytes(f.size) << "), modified " << timeText(f.mtimeNs) << "\n  pool "
            << poolName(f, dataPool(f, chunks)) << ", " << f.chunkCount << " chunks\n";
  if (chunks.empty()) return;
  const bool shards = std::ranges::any_of(chunks, [](const auto& c) { return !c.shards.empty(); });
  std::vector<std::vector<std::string>> rows = {
      {"  INDEX", "CHUNK", "GROUP", shards ? "OSDS:SHARDS (primary first)" : "OSDS (primary first)",
       "VERSIONS", "POOL"}};
  for (const auto& c : chunks) {
    std::string osds, versions;
    for (size_t i = 0; i < c.osds.size(); ++i)
      osds += (i == 0 ? "" : ",") + std::to_string(c.osds[i].value) +
              (c.shards.empty() ? "" : ":" + std::to_string(c.shards[i]));
    for (const auto& v : c.versions) versions += (versions.empty() ? "" : ",") + v;
    rows.push_back({"  " + std::to_string(c.index), std::to_string(c.id.value),
                    std::to_string(c.pool.value) + "." + std::to_string(c.pg.value), osds, versions,
                    poolName(f, c.pool)});
  }
  printTable(rows);
}

Task<Result<void>> statPath(Env& env, MountedPath at, std::string path, bool asJson) {
  MdsConnection connection(env, at.servers);
  auto f = co_await lookAt(connection, at.ino);
  std::vector<ChunkView> chunks;
  Result<void> outcome;
  std::vector<std::string> snapshots;
  if (f) {
    auto held = co_await connection.ask(
        [&](schema::MdsRequest::Builder b) { b.setSnapshotsOf(at.ino.value); });
    // A server of a release without snapshots has none to list.
    if (held)
      for (auto s : held->body<schema::MdsReply>().getSnapshots())
        snapshots.emplace_back(s.getName().asChars().begin(), s.getName().size());
  }
  uint64_t last = f ? (f->size + kChunkSize - 1) / kChunkSize : 0;
  constexpr uint32_t kPage = 1024;
  // A file may be sparse up to 2^50 bytes: stop when all chunks that exist were seen.
  for (uint64_t first = 0; f && first < last && chunks.size() < f->chunkCount; first += kPage) {
    auto reply = co_await connection.ask([&](schema::MdsRequest::Builder b) {
      auto c = b.initChunks();
      c.setIno(at.ino.value);
      c.setFirst(static_cast<uint32_t>(first));
      c.setCount(kPage);
    });
    if (!reply) {
      outcome = fail(reply.error());
      break;
    }
    for (auto c : reply->body<schema::MdsReply>().getChunks().getChunks()) {
      ChunkView v{c.getIndex(), ChunkId(c.getChunk()), PoolId(c.getPool()), {}, {}, {}, {}};
      if (const Pool* pool = f->cluster.map.pool(v.pool); pool != nullptr && !pool->pgs.empty()) {
        v.pg = pool->pgOf(v.id);
        const PlacementGroup& group = pool->pgs[v.pg.value];
        v.osds = group.osds;
        if (pool->erasureCoded())
          for (OsdId id : group.osds) v.shards.push_back(group.shardOf(id));
      }
      co_await askVersions(env, *f, v);
      chunks.push_back(std::move(v));
    }
  }
  co_await connection.close();
  CO_TRY(f);
  CO_TRY(outcome);
  if (!asJson) {
    printFile(path, *f, chunks);
    if (!snapshots.empty()) {
      std::cout << "  in snapshots";
      for (const auto& name : snapshots)
        std::cout << (&name == &snapshots[0] ? " " : ", ") << shownName(name);
      std::cout << "\n";
    }
    co_return Result<void>{};
  }
  nlohmann::json j = {{"inode", f->ino},
                      {"mode", f->mode},
                      {"nlink", f->nlink},
                      {"uid", f->uid},
                      {"gid", f->gid},
                      {"size", f->size},
                      {"pool", poolName(*f, dataPool(*f, chunks))},
                      {"snapshots", snapshots},
                      {"chunks", nlohmann::json::array()}};
  for (const auto& c : chunks) {
    std::vector<uint32_t> osds;
    for (OsdId id : c.osds) osds.push_back(id.value);
    j["chunks"].push_back({{"index", c.index},
                           {"id", c.id.value},
                           {"pool", poolName(*f, c.pool)},
                           {"pg", std::to_string(c.pool.value) + "." + std::to_string(c.pg.value)},
                           {"osds", osds},
                           {"versions", c.versions}});
    if (!c.shards.empty()) j["chunks"].back()["shards"] = c.shards;
  }
  setName(j, "path", path);
  printJson(j);
  co_return Result<void>{};
}

// Runs `body` with the inode at `path`. --data and --cluster override the mount's servers.
int onPath(const std::string& path, const Target& target,
           const std::function<Task<Result<void>>(Env&, MountedPath)>& body) {
  auto at = mountedPath(path);
  if (at && (!target.data.empty() || !target.cluster.empty())) {
    auto servers = target.endpoints();
    if (!servers)
      at = fail(servers.error());
    else
      at->servers = *servers;
  }
  if (!at) {
    printError(at.error());
    return 1;
  }
  return runInWorld([&](Env& env, UringReactor&) { return body(env, *at); }, target.keyFile());
}

}  // namespace

void addPoolCommand(CLI::App& app, int& exitCode) {
  auto* pool = app.add_subcommand("pool", "Pools: kinds of redundancy");
  pool->require_subcommand(1);
  addPoolLs(*pool, exitCode);
  addPoolShow(*pool, exitCode);
  addPoolAdminCommands(*pool, exitCode);
  addPoolMigrate(*pool, exitCode);
  auto* create = pool->add_subcommand("create", "Make a pool");
  auto o = std::make_shared<PoolOptions>();
  addTargetOptions(*create, o->target);
  create->add_option("NAME", o->name, "Name of the pool")->required();
  auto* replicas =
      create->add_option("--replicas", o->replicas, "Copies of every chunk (default: 3)")
          ->check(CLI::Range(1, 7))
          ->type_name("N");
  auto* code = create
                   ->add_option("--ec", o->ec,
                                "Use an erasure code instead of copies: K data shards, from 2 to "
                                "16, and M parity shards, from 1 to 4; any M of them may be lost")
                   ->excludes(replicas)
                   ->type_name("K+M");
  create
      ->add_option("--stripe-unit", o->stripeUnit,
                   "For an erasure code: consecutive bytes on one shard, a power of two from 4 KiB "
                   "to 1 MiB (default: 64 KiB)")
      ->needs(code)
      ->type_name("SIZE");
  create
      ->add_option("--min-size", o->minSize,
                   "Writes wait while fewer copies or shards than this are in sync (default: half "
                   "of the copies, rounded up; K+1 shards, or K if M is 1)")
      ->check(CLI::Range(1, 20))
      ->type_name("N");
  create
      ->add_option("--groups", o->groups,
                   "Placement groups (default: about 100 for each OSD, and at least 128)")
      ->check(CLI::Range(1, 8192))
      ->type_name("N");
  create
      ->add_option("--class", o->deviceClass,
                   "Devices to use: ssd, hdd, cloud, or any for ssd and hdd (default: any)")
      ->check(CLI::IsMember({"ssd", "hdd", "cloud", "any"}))
      ->type_name("CLASS");
  create
      ->add_option(
          "--ssd-copies", o->ssdCopies,
          "Keep this many copies on SSDs, which serve all reads, and the others on hard disks")
      ->check(CLI::Range(0, 6))
      ->type_name("N");
  create
      ->add_option(
          "--failure-domain", o->failureDomain,
          "Keep copies apart by osd, host or rack (default: host if there are enough hosts)")
      ->check(CLI::IsMember({"auto", "osd", "host", "rack"}))
      ->type_name("DOMAIN");
  create
      ->add_option("--per-domain", o->perDomain,
                   "Allow this many copies or shards on each host, or in each rack")
      ->check(CLI::Range(1, 6))
      ->type_name("N");
  create
      ->add_option("--primary-domain", o->primaryDomain,
                   "Serve clients from this host or rack while it works")
      ->type_name("NAME");
  create
      ->add_option("--compression", o->compression,
                   "Compress data on the disks: none, lz4 or zstd (default: none)")
      ->check(CLI::IsMember(
          std::vector<std::string>(kCompressionNames.begin(), kCompressionNames.end())))
      ->type_name("METHOD");
  addDryRunFlag(*create, o->dryRun);
  create->callback([o, &exitCode] {
    auto servers = o->target.endpoints();
    if (!servers) {
      printError(servers.error());
      exitCode = 1;
      return;
    }
    auto redundancy = redundancyOf(*o);
    if (!redundancy) {
      printError(redundancy.error());
      exitCode = 2;
      return;
    }
    if (o->dryRun) {
      exitCode = showPlan(o->target, [&](const ClusterMap&, schema::Plan::Builder plan) {
        writeNewPool(*o, *redundancy, plan.initCreated(1)[0]);
        return Result<void>();
      });
      return;
    }
    exitCode = runInWorld(
        [&](Env& env, UringReactor&) { return createPool(env, *servers, *o, *redundancy); },
        o->target.keyFile());
  });
}

void addLayoutCommand(CLI::App& app, int& exitCode) {
  struct Options {
    Target target;
    std::string path, pool;
    bool json = false;
  };
  auto* layout = app.add_subcommand("layout", "Which pool new files use");
  layout->require_subcommand(1);
  auto* get = layout->add_subcommand("get", "Show the pool of a file or directory");
  auto g = std::make_shared<Options>();
  addTargetOptions(*get, g->target);
  get->add_option("PATH", g->path, "File or directory on a mount")->required();
  get->add_flag("--json", g->json, "Print JSON");
  get->callback([g, &exitCode] {
    exitCode = onPath(g->path, g->target, [&](Env& env, MountedPath at) {
      return layoutGet(env, at, g->path, g->json);
    });
  });
  auto* set = layout->add_subcommand("set", "Set the pool for new files in a directory");
  auto s = std::make_shared<Options>();
  addTargetOptions(*set, s->target);
  set->add_option("DIR", s->path, "Directory on a mount")->required();
  set->add_option("--pool", s->pool, "Name of the pool")->required()->type_name("NAME");
  set->callback([s, &exitCode] {
    exitCode = onPath(s->path, s->target, [&](Env& env, MountedPath at) {
      return layoutSet(env, at, s->path, s->pool);
    });
  });
}

void addStatCommand(CLI::App& app, int& exitCode) {
  struct Options {
    Target target;
    std::string path;
    bool json = false;
  };
  auto* c = app.add_subcommand("stat", "Inode, layout, chunks: id, version, placement group, OSDs");
  auto o = std::make_shared<Options>();
  addTargetOptions(*c, o->target);
  c->add_option("PATH", o->path, "File or directory on a mount")->required();
  c->add_flag("--json", o->json, "Print JSON");
  c->callback([o, &exitCode] {
    exitCode = onPath(o->path, o->target, [&](Env& env, MountedPath at) {
      return statPath(env, at, o->path, o->json);
    });
  });
}

}  // namespace cairn::tools

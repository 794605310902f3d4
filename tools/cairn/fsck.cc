// `cairn fsck`: compares the chunks that the MDS knows with those that the OSDs store. Files may be
// created, written and deleted meanwhile. It changes nothing without --repair (fsck_repair.h).
//
// Why the result is exact: first the MDS lists all its chunks, in an order that cannot miss any
// (ChunkListPlace), and reports the first id that it has not allocated. Then the OSDs list their
// chunks. A stored chunk below that id either was known to the MDS at some time during the walk, or
// has been unreferenced since the walk began. A suspect chunk is rechecked later, and counts if it
// has not changed (second_look.h).
//
// Conversely, a written chunk that no OSD has is lost if it still belongs to its file after all
// members of its group were queried. A deletion would have removed it from the file first.
//
// Memory: 32 bytes per chunk that the MDS knows, and one page of the list of each OSD.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <unordered_map>

#include "common/base/interval_set.h"
#include "common/base/snapshot_inodes.h"
#include "common/base/units.h"
#include "common/base/utc.h"
#include "common/reactor/sync.h"
#include "tools/cairn/chunk_findings.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/fsck_repair.h"
#include "tools/cairn/osd_calls.h"
#include "tools/cairn/osd_doubts.h"
#include "tools/cairn/output.h"
#include "tools/cairn/parsed_option.h"
#include "tools/cairn/second_look.h"
#include "tools/cairn/snapshot_list.h"
#include "tools/cairn/stored_chunks.h"

namespace cairn::tools {

namespace {

struct FsckOptions {
  Target target;
  bool json = false, repair = false;
  uint32_t rebuilt = 0;
  WallNs sinceNs = 0;
};

struct KnownChunks {
  std::vector<KnownChunk> chunks;  // ascending by id
  ChunkId below;                   // ids from here on were allocated after the walk began
  uint64_t garbage = 0;
  IntervalSet foreign;  // ids allocated by newer metadata than the copy that the MDS runs on

  // Null if the MDS does not know the chunk. `from` is where the previous search ended.
  [[nodiscard]] const KnownChunk* find(ChunkId id, size_t& from) const {
    while (from < chunks.size() && chunks[from].id < id) ++from;
    return from < chunks.size() && chunks[from].id == id ? &chunks[from] : nullptr;
  }
};
static_assert(sizeof(KnownChunk) == 32);

Task<Result<KnownChunks>> askKnown(MdsConnection& connection) {
  KnownChunks known;
  struct {
    uint64_t ino = 0, position = 0;
    uint32_t index = 0;
    bool garbage = false;
  } place;
  for (bool end = false, first = true; !end; first = false) {
    auto reply = co_await connection.ask(
        [&](schema::MdsRequest::Builder b) {
          auto p = b.initChunkList();
          p.setIno(place.ino);
          p.setIndex(place.index);
          p.setGarbage(place.garbage);
          p.setPosition(place.position);
        },
        kListTimeout);
    CO_TRY(reply);
    auto page = reply->body<schema::MdsReply>().getChunkList();
    if (first) {
      known.below = ChunkId(page.getBelow());
      for (auto ids : page.getForeign()) known.foreign.add(ids.getFrom(), ids.getTo());
    }
    for (auto c : page.getChunks()) {
      known.chunks.push_back(knownChunk(c));
    }
    auto next = page.getNext();
    place = {next.getIno(), next.getPosition(), next.getIndex(), next.getGarbage()};
    end = page.getEnd();
  }
  // A chunk that was deleted during the walk is listed twice; keep its garbage entry.
  std::ranges::sort(known.chunks, {}, [](const KnownChunk& c) { return std::pair(c.id, c.ino); });
  const auto twice = std::ranges::unique(known.chunks, {}, &KnownChunk::id);
  known.chunks.erase(twice.begin(), twice.end());
  known.garbage = static_cast<uint64_t>(
      std::ranges::count_if(known.chunks, [](const KnownChunk& c) { return !c.ino; }));
  co_return known;
}

struct Checked {
  uint64_t stored = 0;   // chunks, each counted once
  uint64_t foreign = 0;  // of those, stored under newer metadata
  std::vector<OsdId> looked, away;
  std::vector<Finding> findings;
  bool more = false;            // there are more findings than are listed
  std::vector<Repair> repairs;  // one per finding, with --repair

  [[nodiscard]] size_t left() const {
    return findings.size() - static_cast<size_t>(std::ranges::count_if(repairs, &Repair::done));
  }
};

class Daemons : public SecondLook::Witnesses {
 public:
  Daemons(Env& env, MdsConnection& connection, OsdCalls& calls)
      : env_(env), connection_(connection), calls_(calls) {}
  Task<Result<ClusterMap>> map() override { return askMap(connection_); }
  Task<Result<bool>> stands(const ClusterMap& map, const Finding& finding) override {
    auto now = co_await findAgain(env_, calls_, map, finding);
    CO_TRY(now);
    if (std::ranges::none_of(*now, [&](const Finding& f) { return f.same(finding); }))
      co_return false;
    if (finding.trouble == Trouble::kLost) co_return co_await hasChunk(connection_, *finding.file);
    if (finding.trouble == Trouble::kLength)
      co_return co_await isBehindEnd(env_, connection_, calls_, map, finding);
    co_return true;
  }

 private:
  Env& env_;
  MdsConnection& connection_;
  OsdCalls& calls_;
};

// Checks all chunks, then rechecks the suspects.
Task<Result<Checked>> compare(Env& env, MdsConnection& connection, OsdCalls& calls,
                              const ClusterMap& map, const KnownChunks& known,
                              RebuildDoubts doubts) {
  Checked out;
  const std::set<OsdId> up = upOsds(map);
  std::vector<StoredWalk> walks;
  for (const auto& [id, osd] : map.osds) {
    (osd.up ? out.looked : out.away).push_back(id);
    if (!osd.up) continue;
    for (StoredKind kind : storedKinds(map)) walks.emplace_back(calls, osd, kind);
  }
  Daemons daemons(env, connection, calls);
  SecondLook second(env, daemons);
  auto judge = [&](ChunkId id, const KnownChunk* chunk, const std::vector<StoredChunk>& stored) {
    for (auto& f : judgeChunk(map, up, id, chunk, stored)) second.suspect(std::move(f));
  };
  auto next = known.chunks.begin();
  while (true) {
    CO_TRY(co_await fillAll(env, walks));
    auto [id, stored] = takeNext(walks);
    const bool end = stored.empty();
    for (; next != known.chunks.end() && (end || next->id < id); ++next) {
      judge(next->id, &*next, {});
      if (second.many()) CO_TRY(co_await second.look());
    }
    if (end) break;
    ++out.stored;
    const KnownChunk* chunk = next != known.chunks.end() && next->id == id ? &*next++ : nullptr;
    if (chunk != nullptr) doubts.add(*chunk, stored);
    if (chunk == nullptr && known.foreign.contains(id.value))
      ++out.foreign;
    else if (chunk != nullptr || id < known.below)
      judge(id, chunk, stored);
    if (second.many()) CO_TRY(co_await second.look());
  }
  CO_TRY(co_await second.look());
  out.findings = std::move(second.standing());
  out.more = second.more();
  auto doubtful = co_await doubts.findings(connection, map);
  CO_TRY(doubtful);
  std::ranges::move(*doubtful, std::back_inserter(out.findings));
  co_return out;
}

// Asks the primaries for the unrepairable blocks that scrubs found in the chunks of files.
Task<Result<std::vector<Finding>>> askDamaged(OsdCalls& calls, const ClusterMap& map,
                                              const KnownChunks& known) {
  std::vector<Finding> findings;
  for (const auto& [id, osd] : map.osds) {
    ChunkId last;
    for (bool more = osd.up; more;) {
      OutMessage m;
      auto ask = m.body<schema::OsdRequest>().initDamaged();
      ask.setAfter(last.value);
      ask.setLimit(256);
      auto reply = co_await calls.ask(osd, std::move(m), kListTimeout);
      CO_TRY(reply);
      auto page = reply->body<schema::OsdReply>().getDamaged();
      more = page.getMore() && page.getChunks().size() != 0;
      for (auto c : page.getChunks()) {
        last = ChunkId(c.getChunk());
        size_t place = 0;
        const KnownChunk* chunk = known.find(last, place);
        if (chunk == nullptr || !chunk->ino) continue;
        Finding f{Trouble::kDamaged, last, PoolId(c.getPool()), PgIndex(c.getPg()), *chunk, {}, {}};
        for (auto r : c.getRanges()) {
          const uint64_t from = chunk->index * kChunkSize + r.getOffset();
          f.ranges.emplace_back(from, r.getLength());
          f.text += (f.text.empty() ? "bytes " : ", ") + std::to_string(from) + " to " +
                    std::to_string(from + r.getLength() - 1);
        }
        f.text += " are lost: the last scrub found no valid copy of them";
        findings.push_back(std::move(f));
      }
    }
  }
  co_return findings;
}

// One directory on the current path of a walk through the namespace.
struct DirectoryStep {
  InodeId ino;
  std::string path;
  uint64_t cookie = 0;
  bool end = false;
  std::vector<std::pair<InodeId, std::string>> below;  // directories of this page, still to do
};

using Paths = std::unordered_map<uint64_t, std::string>;  // by inode; empty: none is found yet

// Whether an inode of the findings may lie below the directory.
bool mayHoldSome(uint64_t directory, const Paths& paths) {
  const uint32_t view = viewOf(InodeId(directory));
  return view == kListView || std::ranges::any_of(paths, [&](const auto& p) {
           return viewOf(InodeId(p.first)) == view;
         });
}

// Reads one page; directories of it are left in `step.below`.
Task<Result<void>> readPage(MdsConnection& connection, DirectoryStep& step, Paths& paths,
                            size_t& missing) {
  constexpr uint8_t kDirectory = 4;  // DT_DIR
  auto reply = co_await connection.ask([&](schema::MdsRequest::Builder b) {
    auto r = b.initReaddir();
    r.setIno(step.ino.value);
    r.setCookie(step.cookie);
    r.setLimit(4096);
  });
  // Removed meanwhile.
  if (!reply && (reply.error().code == Errc::kStale || reply.error().code == Errc::kNotFound)) {
    step.end = true;
    co_return Result<void>{};
  }
  CO_TRY(reply);
  auto page = reply->body<schema::MdsReply>().getReaddir();
  for (auto e : page.getEntries()) {
    step.cookie = e.getCookie();
    const std::string name(e.getName().asChars().begin(), e.getName().size());
    if (name == "." || name == "..") continue;
    if (e.getType() == kDirectory && mayHoldSome(e.getIno(), paths))
      step.below.emplace_back(InodeId(e.getIno()), name);
    if (auto it = paths.find(e.getIno()); it != paths.end() && it->second.empty()) {
      it->second = step.path + "/" + name;
      --missing;
    }
  }
  step.end = page.getEnd() || page.getEntries().size() == 0;
  co_return Result<void>{};
}

// Finds one path for each inode in the findings.
Task<Result<Paths>> pathsOf(MdsConnection& connection, const std::vector<Finding>& findings) {
  constexpr uint64_t kRootDirectory = 1;
  Paths paths;
  for (const auto& f : findings)
    if (f.file) paths[f.file->ino.value];
  size_t missing = paths.size();
  std::vector<DirectoryStep> way;
  if (std::ranges::any_of(paths, [](const auto& p) { return inSnapshot(InodeId(p.first)); })) {
    auto all = co_await fetchSnapshots(connection, {});
    CO_TRY(all);
    for (auto s : all->entries) {
      const InodeId list = inView(kListView, InodeId(s.getDir()));
      const std::string dir(s.getPath().asChars().begin(), s.getPath().size());
      if (std::ranges::count(way, list, &DirectoryStep::ino) == 0)
        way.push_back({list, (dir == "/" ? "" : dir) + "/.snap", 0, false, {}});
    }
  }
  if (missing > 0) way.push_back({InodeId(kRootDirectory), "", 0, false, {}});
  while (!way.empty() && missing > 0) {
    DirectoryStep& step = way.back();
    if (!step.below.empty()) {
      auto [ino, name] = std::move(step.below.back());
      step.below.pop_back();
      way.push_back({ino, step.path + "/" + name, 0, false, {}});
    } else if (step.end) {
      way.pop_back();
    } else {
      CO_TRY(co_await readPage(connection, step, paths, missing));
    }
  }
  co_return paths;
}

std::string pathText(const Finding& f, const Paths& paths) {
  if (!f.file) return "no file";
  const std::string& path = paths.at(f.file->ino.value);
  if (!path.empty()) return shownName(path);
  return "inode " + std::to_string(liveOf(f.file->ino).value) +
         (inSnapshot(f.file->ino) ? " in a snapshot"
                                  : ", which has no name (open or in the trash)");
}

void printText(const KnownChunks& known, const Checked& c, const Paths& paths) {
  for (size_t i = 0; i < c.findings.size(); ++i) {
    const Finding& f = c.findings[i];
    std::cout << troubleName(f.trouble) << ": " << pathText(f, paths)
              << (f.file ? ": chunk " + std::to_string(f.file->index) : "") << " (id "
              << f.chunk.value << ", group " << f.pool.value << "." << f.pg.value << "): " << f.text
              << "\n";
    if (!c.repairs.empty())
      std::cout << (c.repairs[i].done ? "  repaired: " : "  not repaired: ") << c.repairs[i].text
                << "\n";
  }
  if (c.more)
    std::cout << "there are more findings: only the first " << SecondLook::kMost << " are listed\n";
  const auto counted = [](size_t n, const std::string& noun) {
    return std::to_string(n) + " " + noun + (n == 1 ? "" : "s");
  };
  std::cout << counted(known.chunks.size() - known.garbage, "chunk") << " of files and "
            << counted(known.garbage, "deleted one") << ", " << c.stored << " stored by "
            << counted(c.looked.size(), "OSD") << ": "
            << (c.findings.empty() ? "clean" : counted(c.findings.size(), "finding"))
            << (c.repairs.empty() ? "" : ", " + std::to_string(c.left()) + " not repaired") << "\n";
  if (c.foreign != 0)
    std::cout << c.foreign
              << " chunks are newer than the copy of the metadata in use: they are kept, and "
                 "belong to no file\n";
  for (OsdId id : c.away)
    std::cout << "osd." << id.value << " is down: its chunks were not checked\n";
}

void printAsJson(const KnownChunks& known, const Checked& c, const Paths& paths) {
  auto ids = [](const std::vector<OsdId>& osds) {
    nlohmann::json list = nlohmann::json::array();
    for (OsdId id : osds) list.push_back(id.value);
    return list;
  };
  nlohmann::json j = {{"clean", c.findings.empty()},
                      {"chunks_of_files", known.chunks.size() - known.garbage},
                      {"chunks_deleted", known.garbage},
                      {"chunks_stored", c.stored},
                      {"chunks_of_newer_metadata", c.foreign},
                      {"osds", ids(c.looked)},
                      {"osds_down", ids(c.away)},
                      {"more", c.more},
                      {"left", c.left()},
                      {"findings", nlohmann::json::array()}};
  for (size_t i = 0; i < c.findings.size(); ++i) {
    const Finding& f = c.findings[i];
    std::vector<OsdId> osds;
    for (const auto& s : f.stored) osds.push_back(s.osd);
    const bool named = f.file && !paths.at(f.file->ino.value).empty();
    j["findings"].push_back(
        {{"trouble", troubleName(f.trouble)},
         {"chunk", f.chunk.value},
         {"pg", std::to_string(f.pool.value) + "." + std::to_string(f.pg.value)},
         {"osds", ids(osds)},
         {"inode", f.file ? nlohmann::json(f.file->ino.value) : nlohmann::json()},
         {"index", f.file ? nlohmann::json(f.file->index) : nlohmann::json()},
         {"path", nullptr},
         {"ranges", f.ranges},
         {"text", f.text}});
    if (named) setName(j["findings"].back(), "path", paths.at(f.file->ino.value));
    if (!c.repairs.empty())
      j["findings"].back()["repair"] = {{"done", c.repairs[i].done}, {"text", c.repairs[i].text}};
  }
  printJson(j);
}

Task<Result<void>> checkAll(Env& env, MdsConnection& connection, OsdCalls& calls,
                            const FsckOptions& o, bool& found) {
  auto map = co_await askMap(connection);
  CO_TRY(map);
  auto known = co_await askKnown(connection);
  CO_TRY(known);
  auto checked =
      co_await compare(env, connection, calls, *map, *known, {OsdId(o.rebuilt), o.sinceNs});
  CO_TRY(checked);
  auto now = co_await askMap(connection);  // minutes may have passed: refresh which OSDs are up
  CO_TRY(now);
  auto damaged = co_await askDamaged(calls, *now, *known);
  CO_TRY(damaged);
  std::ranges::move(*damaged, std::back_inserter(checked->findings));
  auto paths = co_await pathsOf(connection, checked->findings);
  CO_TRY(paths);
  if (o.repair) {
    const bool all = !checked->more && std::ranges::count(checked->findings, Trouble::kUnclear,
                                                          &Finding::trouble) == 0;
    auto repairs = co_await repairAll(env, connection, calls, *map, checked->findings, all);
    CO_TRY(repairs);
    checked->repairs = std::move(*repairs);
  }
  found = checked->left() != 0 || checked->more;
  (o.json ? printAsJson : printText)(*known, *checked, *paths);
  co_return Result<void>{};
}

Task<Result<void>> fsck(Env& env, std::vector<Endpoint> servers, const FsckOptions& o,
                        bool& found) {
  MdsConnection connection(env, std::move(servers));
  OsdCalls calls(env);
  auto done = co_await checkAll(env, connection, calls, o, found);
  co_await calls.close();
  co_await connection.close();
  co_return done;
}

}  // namespace

void addFsckCommand(CLI::App& app, int& exitCode) {
  auto o = std::make_shared<FsckOptions>();
  auto* c = app.add_subcommand("fsck",
                               "Compare the chunks that files have with those that the OSDs store");
  addTargetOptions(*c, o->target);
  c->add_flag("--repair", o->repair, "Repair the findings where possible, and list the rest");
  auto* rebuilt = c->add_option("--rebuilt", o->rebuilt,
                                "Also list what this OSD may lack after its rebuild from a bucket");
  auto* since = addParsed(*c, "--since", "TIME", o->sinceNs, parseUtc,
                          "The time of the OSD's recovery point");
  rebuilt->type_name("ID")->check(CLI::Range(1U, UINT32_MAX))->needs(since->needs(rebuilt));
  c->add_flag("--json", o->json, "Print JSON");
  c->callback([o, &exitCode] {
    auto servers = o->target.endpoints();
    if (!servers) {
      printError(servers.error());
      exitCode = 1;
      return;
    }
    bool found = false;
    exitCode = runInWorld([&](Env& env, UringReactor&) { return fsck(env, *servers, *o, found); },
                          o->target.keyFile());
    if (found) exitCode = 1;
  });
}

}  // namespace cairn::tools

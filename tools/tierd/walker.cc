#include "tools/tierd/walker.h"

#include <algorithm>

namespace cairn::tiering {
namespace {

// A walk that has kept the MDS busy for so long goes on with a tenth of the MDS's time.
constexpr Duration kUnrestedWalk = 10s;
constexpr int kRestsPerListing = 9;
constexpr uint32_t kChunksPerRequest = 1024;

std::string childPath(const std::string& directory, const std::string& name) {
  return directory + (name.empty() || directory.ends_with('/') ? "" : "/") + name;
}

}  // namespace

Task<Result<FileInfo>> Walker::fileOf(schema::TierEntry::Reader entry) {
  FileInfo file = FileInfo::read(entry);
  file.addChunks(entry.getChunks(), entry.getDensity());
  // A writer makes a few chunks in advance; they move along.
  const auto end = static_cast<uint32_t>(
      std::min(file.size / kChunkSize + kChunksPerEntry, kMaxFileSize / kChunkSize));
  for (uint32_t first = kChunksPerEntry; first < end && file.chunks.size() < entry.getChunkCount();
       first += kChunksPerRequest) {
    auto reply = co_await link_.askMds([&](auto request) {
      auto args = request.initChunks();
      args.setIno(file.ino.value);
      args.setFirst(first);
      args.setCount(std::min(kChunksPerRequest, end - first));
    });
    if (!reply && reply.error().code == Errc::kStale) break;  // removed meanwhile
    CO_TRY(reply);
    file.addChunks(reply->body<schema::MdsReply>().getChunks().getChunks(), entry.getDensity());
  }
  co_return file;
}

// Visits the files of one directory, unless what `directory` remembers still holds.
Task<Result<void>> Walker::list(Walk& walk, const Root& at, Directory& directory) {
  const bool holds = directory.dueNs > walk.now && directory.ruledBy == at.policy.ino &&
                     directory.pin == at.policy.pin;
  const uint64_t known = holds ? directory.version : 0;
  Directory fresh{0, at.policy.ino, at.policy.pin, kNever, {}};
  uint64_t cookie = 0;
  do {
    const TimePoint asked = link_.env().reactor.now();
    auto reply = co_await link_.ask([&](auto request) {
      auto args = request.initList();
      args.setIno(at.ino.value);
      args.setCookie(cookie);
      args.setKnownVersion(known);
    });
    if (!reply && reply.error().code == Errc::kStale) break;  // removed meanwhile
    CO_TRY(reply);
    const Duration took = link_.env().reactor.now() - asked;
    walk.worked += took;
    if (walk.worked > kUnrestedWalk) co_await stop_.waitFor(took * kRestsPerListing);
    const auto listing = tierReply(*reply).getListing();
    if (known != 0 && listing.getVersion() == known) co_return Result<void>{};
    if (cookie == 0) fresh.version = listing.getVersion();
    for (auto entry : listing.getEntries()) {
      const InodeId ino(entry.getIno());
      std::string name(entry.getName().begin(), entry.getName().end());
      Policy own = Policy::read(entry.getPolicy());
      if (entry.getDirectory()) {
        fresh.subdirectories.push_back({ino, std::move(name), std::move(own)});
        continue;
      }
      if (own) walk.met.insert(ino);
      const Policy policy = at.policy.refinedBy(own, walk.now);
      if (!policy && !walk.everyFile) continue;
      auto file = co_await fileOf(entry);
      CO_TRY(file);
      file->path = childPath(at.path, name);
      fresh.dueNs = std::min(fresh.dueNs, walk.visit(policy, *file, own && policy.pin == own.pin));
    }
    cookie = listing.getCookie();
  } while (cookie != 0);
  directory = std::move(fresh);
  co_return Result<void>{};
}

Task<Result<void>> Walker::descend(Walk& walk, Root root) {
  std::vector<Root> pending{std::move(root)};
  while (!pending.empty()) {
    const Root at = std::move(pending.back());
    pending.pop_back();
    Directory once;
    Directory& directory = walk.everyFile ? once : known_[at.ino];
    CO_TRY(co_await list(walk, at, directory));
    walk.dueNs = std::min(walk.dueNs, directory.dueNs);
    for (const auto& [ino, name, own] : directory.subdirectories)
      if (!own || walk.met.insert(ino).second)
        pending.push_back({ino, childPath(at.path, name), at.policy.refinedBy(own, walk.now)});
  }
  co_return Result<void>{};
}

Task<Result<WallNs>> Walker::walk(Root root, WallNs now, Visit visit) {
  Walk walk{now, std::move(visit)};
  CO_TRY(co_await descend(walk, std::move(root)));
  co_return walk.dueNs;
}

Task<Result<WallNs>> Walker::walkAll(std::vector<PlacedPolicy> policies, WallNs now, Visit visit) {
  Walk walk{now, std::move(visit)};
  // Directories first: their listings meet most pinned files, and with their names.
  for (const bool directories : {true, false}) {
    for (const auto& [own, directory, path] : policies) {
      if (directory != directories || !walk.met.insert(own.ino).second) continue;
      auto above = co_await link_.inherited(own.ino);
      CO_TRY(above);
      Root root{own.ino, path, effective(*above, now)};
      CO_TRY(co_await descend(walk, std::move(root)));
    }
  }
  co_return walk.dueNs;
}

Task<Result<void>> Walker::walkFiles(Root root, std::function<void(const FileInfo&)> visit) {
  const Visit each = [&](const Policy&, const FileInfo& file, bool) {
    visit(file);
    return kNever;
  };
  Walk walk{.now = link_.now(), .visit = each, .everyFile = true};
  co_return co_await descend(walk, std::move(root));
}

}  // namespace cairn::tiering

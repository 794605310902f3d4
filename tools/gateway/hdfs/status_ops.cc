// The operations that describe files, directories and the filesystem.
#include "common/base/snapshot_inodes.h"
#include "tools/gateway/hdfs/call.h"
#include "tools/gateway/hdfs/listing_batch.h"

namespace cairn::hdfs {

namespace {

bool listed(const Resource& entry) {
  return entry.served() && !(entry.isDirectory() && entry.name().starts_with(kDeletingPrefix));
}

Task<Json> statusOf(Call& call, std::string name, const Attr& attr) {
  const bool file = !S_ISDIR(attr.mode);
  const std::string owner = co_await call.owners.nameOf(Owners::kUser, attr.uid);
  const std::string group = co_await call.owners.nameOf(Owners::kGroup, attr.gid);
  char permission[8];
  std::snprintf(permission, sizeof permission, "%o", attr.mode & 01777);
  co_return Json{{"pathSuffix", name},
                 {"type", file ? "FILE" : "DIRECTORY"},
                 {"fileId", attr.ino.value},
                 {"length", file ? attr.size : 0},
                 {"childrenNum", file ? 0 : attr.size},
                 {"owner", owner},
                 {"group", group},
                 {"permission", permission},
                 {"accessTime", attr.atimeNs / kMillisecondNs},
                 {"modificationTime", attr.mtimeNs / kMillisecondNs},
                 {"blockSize", file ? kHdfsBlockBytes : 0},
                 {"replication", file ? kReplication : 0}};
}

// Adds the first names above `after`. The MDS lists in the order of hashes, so each batch reads
// the whole directory. A file lists itself, with an empty name.
Task<Outcome<void>> fillBatch(Call& call, const Resource& target, std::string after,
                              ListingBatch& batch) {
  if (!target.isDirectory()) batch.add("", *target.attr);
  for (Tree::Page page; target.isDirectory() && !page.last;) {
    CO_TRY(co_await call.tree.list(target, page));
    CO_TRY(call.goOn());
    for (const Resource& entry : page.entries)
      if (listed(entry) && entry.name() > after) batch.add(entry.name(), *entry.attr);
  }
  co_return Outcome<void>{};
}

// Adds one batch or all batches to the reply. Returns the number of entries that remain.
Task<Outcome<uint64_t>> addStatuses(Call& call, Reply& reply, std::string after, bool all) {
  auto target = co_await call.existing();
  CO_TRY(target);
  reply.body += R"({"FileStatuses":{"FileStatus":[)";
  // A directory's size counts its entries. If it has grown, the rest goes into another batch.
  uint64_t entries = target->isDirectory() ? target->attr->size : 1;
  for (const char* separator = "";;) {
    auto room = co_await call.listings.reserve(entries);
    ListingBatch batch(call.env.reactor, call.listings, std::move(room));
    CO_TRY(co_await fillBatch(call, *target, after, batch));
    while (const auto entry = batch.take()) {
      const Json status = co_await statusOf(call, entry.key(), entry.mapped());
      reply.body += std::exchange(separator, ",") + jsonText(status);
      CO_TRY(co_await call.sendPart(reply));
      after = entry.key();
    }
    entries = batch.nextEntries();
    if (all && batch.remaining() != 0) continue;
    reply.body += "]}}";
    co_return batch.remaining();
  }
}

struct Totals {
  uint64_t bytes = 0, files = 0, directories = 0;
};

Task<Outcome<void>> addUp(Call& call, const Resource& top, Totals& totals) {
  ++(top.isDirectory() ? totals.directories : totals.files);
  if (!top.isDirectory()) totals.bytes += top.attr->size;
  for (Tree::Page page; top.isDirectory() && !page.last;) {
    auto read = co_await call.tree.list(top, page);
    if (!read && kFileNotFound.describes(read.error()) && !inSnapshot(top.attr->ino)) break;
    CO_TRY(read);
    for (const Resource& entry : page.entries)
      if (listed(entry)) CO_TRY(co_await addUp(call, entry, totals));
  }
  co_return call.goOn();
}

std::string homeOf(const Call& call) {
  return "/user/" + call.tree.user.name;
}

// Hadoop's own trash, into which its shell renames files.
std::string trashOf(const Call& call) {
  return homeOf(call) + "/.Trash";
}

}  // namespace

Answer fileStatus(Call& call) {
  auto target = co_await call.existing();
  CO_TRY(target);
  co_return jsonReply("FileStatus", co_await statusOf(call, "", *target->attr));
}

Answer listStatus(Call& call) {
  Reply reply = jsonReply("");
  CO_TRY(co_await addStatuses(call, reply, "", true));
  co_return reply;
}

Answer listBatch(Call& call) {
  Reply reply = jsonReply(R"({"DirectoryListing":{"partialListing":)");
  auto remaining = co_await addStatuses(call, reply, call.request.text("startafter"), false);
  CO_TRY(remaining);
  reply.body += R"(,"remainingEntries":)" + std::to_string(*remaining) + "}}";
  co_return reply;
}

Answer contentSummary(Call& call) {
  auto target = co_await call.existing();
  CO_TRY(target);
  Totals totals;
  CO_TRY(co_await addUp(call, *target, totals));
  co_return jsonReply("ContentSummary", {{"length", totals.bytes},
                                         {"spaceConsumed", totals.bytes},
                                         {"fileCount", totals.files},
                                         {"directoryCount", totals.directories},
                                         {"quota", -1},
                                         {"spaceQuota", -1},
                                         {"ecPolicy", ""}});
}

Answer spaceStatus(Call& call) {
  auto target = co_await call.tree.find(call.request.path);
  if (target && !target->attr) target = co_await call.tree.find("");
  CO_TRY(target);
  auto space = co_await call.tree.fs.statfs(target->attr->ino);
  CO_TRY(space);
  co_return jsonReply("FsStatus", {{"capacity", space->bytesTotal},
                                   {"used", space->bytesTotal - space->bytesFree},
                                   {"remaining", space->bytesFree}});
}

Answer homeDirectory(Call& call) {
  co_return jsonReply("Path", homeOf(call));
}

Answer trashRoot(Call& call) {
  co_return jsonReply("Path", trashOf(call));
}

Answer trashRoots(Call& call) {
  if (call.request.flag("allusers")) co_return kUnsupported("ask for the trash of one user");
  auto trash = co_await call.tree.find(trashOf(call));
  CO_TRY(trash);
  Json roots = Json::array();
  if (trash->isDirectory()) roots.push_back({{"path", trash->path}, {"isdir", true}});
  co_return jsonReply("Paths", std::move(roots));
}

Answer serverDefaults(Call&) {
  constexpr int kCrc32cType = 2;
  co_return jsonReply("FsServerDefaults", {{"blockSize", kHdfsBlockBytes},
                                           {"bytesPerChecksum", kBytesPerCrc},
                                           {"checksumType", kCrc32cType},
                                           {"replication", kReplication},
                                           {"writePacketSize", 64 * kKiB},
                                           {"fileBufferSize", 4 * kKiB},
                                           {"trashInterval", 0},
                                           {"keyProviderUri", ""}});
}

}  // namespace cairn::hdfs

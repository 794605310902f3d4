#include "mds/server/queries.h"

#include <algorithm>

#include "mds/ops/context.h"
#include "mds/server/admission.h"
#include "mds/state/versions.h"
#include "mds/tiering/listing.h"
#include "mds/tiering/records.h"

namespace cairn::mds {
namespace {

constexpr uint32_t kChunksWithEntry = 16;

kj::ArrayPtr<const kj::byte> asData(std::string_view text) {
  return {reinterpret_cast<const kj::byte*>(text.data()), text.size()};
}

void writeChunks(const std::vector<Chunk>& chunks, capnp::List<schema::ChunkRef>::Builder list) {
  for (uint32_t i = 0; i < chunks.size(); ++i) writeChunkRef(chunks[i], list[i]);
}

// See MdsRequest.withChunk. A damaged chunk map must fail the file's reads, but not a listing.
std::optional<Chunk> onlyChunkOf(StateMachine& state, schema::Attr::Reader file) {
  const InodeId ino{file.getIno()};
  if (file.getChunkCount() != 1 || file.getLease() != schema::Lease::READ || inSnapshot(ino))
    return std::nullopt;
  const auto chunks = state.chunks(ino, 0, 1);
  return chunks && chunks->size() == 1 ? std::optional(chunks->front()) : std::nullopt;
}

OutMessage dataReply(std::string_view bytes) {
  OutMessage out;
  out.body<schema::MdsReply>().setData(asData(bytes));
  return out;
}

// Approximate size of one entry in a reply.
size_t entryBytes(const Dentry& entry, bool plus) {
  constexpr size_t kEntry = 56, kAttr = 184;  // kAttr includes a chunk
  return kEntry + roundUp(entry.name.size(), 8) + (plus ? kAttr : 0);
}

// How many of the entries fit a reply. Entries that share a cookie stay together: the next request
// goes on after the cookie of the last.
size_t fitting(const std::vector<Dentry>& entries, bool plus) {
  size_t bytes = 0, n = 0;
  while (n < entries.size() && bytes + entryBytes(entries[n], plus) <= kMaxReplyBytes)
    bytes += entryBytes(entries[n++], plus);
  if (n == entries.size()) return n;
  while (n > 0 && entries[n - 1].cookie == entries[n].cookie) --n;
  return n > 0 ? n : entries.size();
}

}  // namespace

Result<OutMessage> Queries::lookup(InodeId parent, const Result<Inode>& found, bool leases,
                                   bool withChunk, Grants& grants) {
  if (!found && (found.error().code != Errc::kNotFound || !leases)) return fail(found.error());
  OutMessage out;
  auto reply = out.body<schema::MdsReply>();
  if (found)
    grants.attr(*found, reply.initEntry().initAttr());
  else
    reply.setNone();
  if (found && withChunk)
    if (const auto chunk = onlyChunkOf(state_, reply.getEntry().getAttr()))
      writeChunkRef(*chunk, reply.getEntry().initChunks(1)[0]);
  // "." names no entry of a directory, and may be asked of a file.
  if (!found || found->ino != parent) reply.setDirLease(grants.directory(parent));
  return out;
}

OutMessage Queries::attr(const Inode& inode, Grants& grants) {
  OutMessage out;
  grants.attr(inode, out.body<schema::MdsReply>().initAttr());
  return out;
}

Result<OutMessage> Queries::readdir(schema::Readdir::Reader args, SessionId session, bool leases,
                                    bool withChunk, const Shown& shown, Grants& grants) {
  const InodeId dir{args.getIno()};
  const size_t limit = std::clamp<size_t>(args.getLimit(), 1, kMaxReaddirEntries);
  auto entries = state_.readdir(dir, args.getCookie(), limit);
  TRY(entries);
  bool end = entries->empty();
  const size_t n = fitting(*entries, args.getPlus());
  if (!end && n == entries->size() && n < limit) {
    // Spares the caller a request that finds nothing. A short page of a live directory is its last.
    Result<std::vector<Dentry>> more;
    if (viewOf(dir) != 0) more = state_.readdir(dir, entries->back().cookie, 1);
    TRY(more);
    end = more->empty();
  }
  entries->resize(n);
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initReaddir();
  reply.setEnd(end);
  auto list = reply.initEntries(static_cast<uint32_t>(n));
  for (uint32_t i = 0; i < n; ++i) {
    const Dentry& entry = (*entries)[i];
    list[i].setName(asData(entry.name));
    list[i].setIno(entry.ino.value);
    list[i].setType(entry.type);
    list[i].setCookie(entry.cookie);
    if (!args.getPlus()) continue;
    auto inode = state_.inode(entry.ino);
    TRY(inode);
    if (shown && !shown(entry, *inode)) continue;
    if (leases && leases_.behind(session, *inode)) continue;
    grants.attr(*inode, list[i].initAttr());
    if (!withChunk) continue;
    if (const auto chunk = onlyChunkOf(state_, list[i].getAttr()))
      writeChunkRef(*chunk, list[i].initChunk());
  }
  out.body<schema::MdsReply>().setDirLease(grants.directory(dir));
  return out;
}

Result<OutMessage> Queries::readlink(const Inode& inode) {
  if (!inode.isSymlink()) return fail(Errc::kInvalid, "not a symbolic link");
  return dataReply(inode.target);
}

Result<OutMessage> Queries::getxattr(schema::XattrName::Reader args) {
  auto value = state_.getxattr(InodeId{args.getIno()}, nameOf(args.getName()));
  TRY(value);
  return dataReply(*value);
}

Result<OutMessage> Queries::listxattr(InodeId ino) {
  auto names = state_.listxattr(ino);
  TRY(names);
  std::string all;
  for (const auto& name : *names) {
    all += name;
    all += '\0';
  }
  return dataReply(all);
}

Result<OutMessage> Queries::chunks(schema::Chunks::Reader args) {
  auto chunks = state_.chunks(InodeId{args.getIno()}, args.getFirst(), args.getCount());
  TRY(chunks);
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initChunks();
  writeChunks(*chunks, reply.initChunks(static_cast<uint32_t>(chunks->size())));
  return out;
}

Result<OutMessage> Queries::chunkList(schema::ChunkListPlace::Reader after) {
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initChunkList();
  reply.setBelow(state_.nextChunk().value);
  if (after.getIno() == 0 && !after.getGarbage()) {
    auto settled = state_.tiering().settledBelow();
    TRY(settled);
    reply.setBelow(settled->value);
    auto foreign = state_.foreignChunks();
    TRY(foreign);
    auto list = reply.initForeign(static_cast<uint32_t>(foreign->intervals().size()));
    uint32_t i = 0;
    for (auto [from, to] : foreign->intervals()) {
      list[i].setFrom(from);
      list[i++].setTo(to);
    }
  }
  auto next = reply.initNext();
  if (!after.getGarbage()) {
    auto chunks = state_.fileChunks(InodeId{after.getIno()}, after.getIndex(), kChunksListed);
    TRY(chunks);
    auto list = reply.initChunks(static_cast<uint32_t>(chunks->size()));
    Inode file;
    bool sealed = false;
    for (uint32_t i = 0; i < list.size(); ++i) {
      const auto& [ino, chunk, view] = (*chunks)[i];
      if (ino != file.ino) {
        auto found = state_.inode(ino);
        TRY(found);
        file = std::move(*found);
        sealed = leases_.sealed(file);
      }
      // A frozen chunk is followed by its spare, which may be about to be filled.
      const bool spare =
          i != 0 && (*chunks)[i - 1].ino == ino && (*chunks)[i - 1].chunk.index == chunk.index;
      if (sealed && !spare && !file.condemns(chunk.index, chunk.id)) {
        const uint64_t begin = chunk.index * kChunkSize;
        const uint64_t bytes = std::min(std::max(file.size, begin) - begin, kChunkSize);
        list[i].setSealed(true);
        list[i].setBlocks(static_cast<uint32_t>(roundUp(bytes, kBlockSize) / kBlockSize));
      }
      list[i].setIno(ino.value);
      list[i].setIndex(chunk.index);
      list[i].setChunk(chunk.id.value);
      list[i].setPool(chunk.pool.value);
      list[i].setWritten(chunk.written);
    }
    next.setGarbage(list.size() < kChunksListed);
    if (!next.getGarbage()) {
      next.setIno(chunks->back().ino.value);
      next.setIndex(chunks->back().chunk.index);
    }
    return out;
  }
  // Chunks that only snapshots hold are listed between the chunk maps and the garbage, as chunks of
  // read-only files. `position` refers to the garbage queue and is 0 until that part begins.
  if (after.getPosition() == 0) {
    auto kept = state_.keptChunks(InodeId{after.getIno()}, after.getIndex(), kChunksListed);
    TRY(kept);
    if (!kept->empty()) {
      auto list = reply.initChunks(static_cast<uint32_t>(kept->size()));
      for (uint32_t i = 0; i < list.size(); ++i) {
        const auto& [ino, chunk, view] = (*kept)[i];
        list[i].setIno(inView(view, ino).value);
        list[i].setIndex(chunk.index);
        list[i].setChunk(chunk.id.value);
        list[i].setPool(chunk.pool.value);
        list[i].setWritten(chunk.written);
      }
      next.setGarbage(true);
      next.setIno(kept->back().ino.value);
      next.setIndex(kept->back().chunk.index);
      return out;
    }
  }
  auto garbage = state_.garbage(after.getPosition(), kChunksListed);
  TRY(garbage);
  auto list = reply.initChunks(static_cast<uint32_t>(garbage->size()));
  for (uint32_t i = 0; i < list.size(); ++i) {
    list[i].setChunk((*garbage)[i].chunk.value);
    list[i].setPool((*garbage)[i].pool.value);
  }
  next.setGarbage(true);
  next.setPosition(garbage->empty() ? after.getPosition() : garbage->back().id);
  reply.setEnd(list.size() < kChunksListed);
  return out;
}

Result<OutMessage> Queries::entry(const Inode& inode, Grants& grants, LeaseMode wanted,
                                  const Leases::Claim* claim) {
  OutMessage out;
  TRY(writeEntry(out.body<schema::MdsReply>().initEntry(), inode, grants, wanted, claim));
  return out;
}

Result<void> Queries::writeEntry(schema::Entry::Builder entry, const Inode& inode, Grants& grants,
                                 LeaseMode wanted, const Leases::Claim* claim) {
  grants.attr(inode, entry.initAttr(), wanted, claim);
  if (!inode.isRegular() || inode.chunkCount == 0) return {};
  auto chunks = state_.chunks(inode.ino, 0, kChunksWithEntry);
  TRY(chunks);
  writeChunks(*chunks, entry.initChunks(static_cast<uint32_t>(chunks->size())));
  return {};
}

Result<Inode> Queries::resolve(std::string_view path, const std::function<bool(InodeId)>& stale) {
  const std::string whole(path);
  if (!path.starts_with('/')) return fail(Errc::kInvalid, whole + ": the path must begin with /");
  auto inode = state_.inode(kRootInode);
  TRY(inode);
  while (!path.empty()) {
    path.remove_prefix(std::min(path.find_first_not_of('/'), path.size()));
    const auto name = path.substr(0, path.find('/'));
    path.remove_prefix(name.size());
    // A trailing slash requires a directory, as a further component does.
    if (!name.empty() || whole.ends_with('/')) {
      if (!inode->isDirectory())
        return fail(Errc::kNotDirectory, whole + ": a part of it is not a directory");
    }
    if (name.empty() || stale(inode->ino)) break;
    if (name.size() > kMaxNameBytes)
      return fail(Errc::kNameTooLong, whole + ": a name is too long");
    inode = state_.lookup(inode->ino, name);
    if (!inode && inode.error().code == Errc::kNotFound)
      return fail(Errc::kNotFound, whole + ": there is no " + std::string(name));
    TRY(inode);
  }
  return inode;
}

}  // namespace cairn::mds

#include "client/core/mds_ops.h"

#include <algorithm>
#include <cstdio>

#include "client/core/change_queue.h"
#include "client/core/decode.h"
#include "client/core/mds_codec.h"

namespace cairn::client {

void MdsOps::adaptToUserKey(ServerAttr& attr) {
  if (!users().hasUser()) return;
  attr.uid = users().uid(attr.uid);
  attr.gid = users().gid(attr.gid);
  attr.view = false;  // the MDS would refuse to load it
  if (attr.pass != 0) session_.passes().learn(attr.ino, attr.pass);
}

void MdsOps::enter(ServerAttr& attr) {
  adaptToUserKey(attr);
  queue_.overlay(attr);
  leases_.granted(attr.ino, attr.lease, attr.leaseSerial);
  leases_.learnBare(attr.ino, attr.bare);
  names_.learn(attr);
}

void MdsOps::enterUnderLease(ServerAttr& attr) {
  adaptToUserKey(attr);
  queue_.overlay(attr);
  attr.lease = leases_.held(attr.ino);
  names_.learn(attr);
}

// This mount may have changed the name while the request was in flight.
void MdsOps::enterName(InodeId dir, const std::string& name, InodeId ino) {
  if (!queue_.affects(dir, name)) names_.learn(dir, name, ino);
}

Result<ServerAttr> MdsOps::enter(Result<ServerAttr> attr) {
  if (attr) enter(*attr);
  return attr;
}

Result<ServerEntry> MdsOps::enter(Result<ServerEntry> entry) {
  if (entry) enter(entry->attr);
  return entry;
}

Result<void> MdsOps::enterChanged(const InMessage& reply) {
  return decode(reply, [this](const InMessage& m) -> Result<void> {
    for (auto changed : m.body<schema::MdsReply>().getChanged()) {
      ServerAttr attr = readAttr(changed);
      enterUnderLease(attr);
    }
    return {};
  });
}

// The reply to a mutation that has given an inode a name.
Result<ServerEntry> MdsOps::enterNamed(const InMessage& reply, NameCache::Change& change) {
  auto entry = decode(reply, readEntryReply);
  TRY(entry);
  change.done({entry->attr.ino});
  TRY(enterChanged(reply));
  return enter(std::move(entry));
}

// Every Fill below refers to its coroutine's own parameters, which live as long as the call.
using Request = schema::MdsRequest::Builder;

Task<Result<ServerAttr>> MdsOps::lookup(InodeId parent, std::string name, bool withChunk) {
  if (const std::optional<InodeId> known = names_.name(parent, name)) {
    if (!*known) co_return fail(Errc::kNotFound);
    if (const ServerAttr* attr = names_.attr(*known)) co_return *attr;
  }
  // If the changes are lost, the MDS's answer is the right one.
  if (queue_.affects(parent, name)) (void)co_await queue_.flush(parent);
  auto reply = co_await session_.query([&](Request r) {
    r.setWithChunk(withChunk);
    auto lookup = r.initLookup();
    lookup.setParent(parent.value);
    lookup.setName(bytes(name));
  });
  CO_TRY(reply);
  auto found = decode(*reply, [&](const InMessage& m) -> Result<ServerEntry> {
    auto body = m.body<schema::MdsReply>();
    if (body.getDirLease()) {
      leases_.granted(parent, LeaseMode::kRead, body.getLeaseSerial());
      enterName(parent, name, InodeId{body.isEntry() ? body.getEntry().getAttr().getIno() : 0});
    }
    if (body.isNone()) return fail(Errc::kNotFound);
    return readEntryReply(m);
  });
  if (found && !found->chunks.chunks.empty())
    found->attr.onlyChunk = found->chunks.chunks[0].second;
  auto entry = enter(std::move(found));
  CO_TRY(entry);
  co_return entry->attr;
}

Task<Result<ServerAttr>> MdsOps::getattr(InodeId ino) {
  if (const ServerAttr* attr = names_.attr(ino)) co_return *attr;
  auto reply = co_await session_.query([ino](Request r) { r.setGetattr(ino.value); });
  CO_TRY(reply);
  co_return enter(decode(*reply, readAttrReply));
}

Task<Result<ServerAttr>> MdsOps::setattr(InodeId ino, AttrChange change, SessionId holder,
                                         int64_t heldNs) {
  if (change.uid) change.uid = users().uid(*change.uid);
  if (change.gid) change.gid = users().gid(*change.gid);
  NameCache::Change changing(names_, ino);
  auto reply = co_await session_.mutate(
      [&](Request r) {
        writeSetattr(ino, change, r);
        r.getMutate().getSetattr().setHeldNs(heldNs);
      },
      Repeat::kNever, change.size || heldNs != 0 ? std::optional(holder) : std::nullopt);
  CO_TRY(reply);
  changing.done();
  co_return enter(decode(*reply, readAttrReply));
}

Task<Result<ServerAttr>> MdsOps::protect(InodeId ino, Protection protection, Caller caller,
                                         std::optional<SessionId> holder) {
  NameCache::Change changing(names_, ino);
  auto reply = co_await session_.mutate(
      [&](Request r) {
        writeCaller(caller, r.initCaller());
        auto p = r.initMutate().initProtect();
        p.setIno(ino.value);
        p.setFlags(protection.flags);
        p.setLeased(holder.has_value());
      },
      Repeat::kNever, holder);
  CO_TRY(reply);
  changing.done();
  co_return enter(decode(*reply, readAttrReply));
}

Task<Result<ServerEntry>> MdsOps::make(MakeRequest what) {
  CO_TRY(users().checkActsAsUser(what.caller));
  what.gid = users().gid(what.gid);
  NameCache::Change changing(names_, {}, {{what.parent, what.name}});
  auto reply = co_await session_.mutate([&](Request r) { writeMake(what, r); }, Repeat::kNever);
  CO_TRY(reply);
  co_return enterNamed(*reply, changing);
}

Task<Result<ServerAttr>> MdsOps::link(InodeId ino, InodeId parent, std::string name, Caller caller,
                                      std::optional<SessionId> only) {
  NameCache::Change changing(names_, ino, {{parent, name}});
  auto reply = co_await session_.mutate([&](Request r) { writeLink(ino, parent, name, caller, r); },
                                        Repeat::kNever, only);
  CO_TRY(reply);
  auto entry = enterNamed(*reply, changing);
  CO_TRY(entry);
  co_return entry->attr;
}

namespace {
void writeVictim(const Attr& victim, schema::Victim::Builder out) {
  out.setIno(victim.ino.value);
  out.setSize(victim.size);
  out.setMtimeNs(victim.mtimeNs);
}

Result<InodeId> readKept(const InMessage& m) {
  return InodeId{m.body<schema::MdsReply>().getKept()};
}

Result<void> noteUnbound(const InMessage& reply, NameCache::Change& change) {
  return decode(reply, [&change](const InMessage& m) -> Result<void> {
    for (uint64_t ino : m.body<schema::MdsReply>().getUnbound()) change.unbound(InodeId{ino});
    return {};
  });
}
}  // namespace

// The MDS does not recall this mount's own lease before a removal. `victim` is empty if unknown.
// Requires: the removal's Change exists, which prevents further local opens.
Task<void> MdsOps::reportOpensOf(std::optional<InodeId> victim) {
  if (!victim || reports_.openUnreported(*victim)) co_await reports_.flush();
}

Task<Result<InodeId>> MdsOps::remove(RemoveRequest what, std::optional<SessionId> only,
                                     const Attr* victim) {
  NameCache::Change changing(names_, {}, {{what.parent, what.name, true}});
  co_await reportOpensOf(changing.before(0));
  auto reply = co_await session_.mutate(
      [&](Request r) {
        writeRemove(what, r);
        if (victim != nullptr) writeVictim(*victim, r.getMutate().getRemove().initOnly());
      },
      Repeat::kNever, only);
  CO_TRY(reply);
  CO_TRY(noteUnbound(*reply, changing));
  changing.done({InodeId{}});
  CO_TRY(enterChanged(*reply));
  co_return decode(*reply, readKept);
}

Task<Result<InodeId>> MdsOps::rename(RenameRequest what, std::optional<SessionId> only,
                                     const Attr* victim) {
  NameCache::Change changing(
      names_, {}, {{what.parent, what.name, true}, {what.newParent, what.newName, true}});
  co_await reportOpensOf(changing.before(1));
  auto reply = co_await session_.mutate(
      [&](Request r) {
        writeRename(what, r);
        if (victim != nullptr) writeVictim(*victim, r.getMutate().getRename().initOnly());
      },
      Repeat::kNever, only);
  CO_TRY(reply);
  CO_TRY(noteUnbound(*reply, changing));
  const std::optional<InodeId> moved = changing.before(0), replaced = changing.before(1);
  // Two names of one inode both stay, and so do those of an exchange or a whiteout.
  if (moved && replaced && moved != replaced && (what.flags & ~uint32_t{RENAME_NOREPLACE}) == 0)
    changing.done({InodeId{}, moved});
  else
    changing.done();
  CO_TRY(enterChanged(*reply));
  co_return decode(*reply, readKept);
}

Task<Result<LinkTarget>> MdsOps::readlink(InodeId ino) {
  auto reply = co_await session_.query([ino](Request r) { r.setReadlink(ino.value); });
  CO_TRY(reply);
  co_return decode(*reply, [ino](const InMessage& m) -> Result<LinkTarget> {
    auto path = readDataReply(m);
    TRY(path);
    return LinkTarget{std::move(*path),
                      readTimes(ino, S_IFLNK, m.body<schema::MdsReply>().getTimes())};
  });
}

// With `plus`, one unknown inode is a miss: the kernel would look up each such name by itself.
std::optional<ServerPage> MdsOps::cachedPage(InodeId dir, uint64_t cookie, uint32_t limit,
                                             bool plus) {
  const std::vector<DirEntry>* all = names_.listing(dir);
  const ServerAttr* directory = names_.attr(dir);
  if (all == nullptr || directory == nullptr) return std::nullopt;
  const auto first = std::ranges::upper_bound(*all, cookie, {}, &DirEntry::cookie);
  if (all->end() - first > limit) return std::nullopt;
  ServerPage out{.page = {{first, all->end()}, true}, .attrs = {}, .directory = *directory};
  if (!plus) return out;
  out.attrs.reserve(out.page.entries.size());
  for (const DirEntry& entry : out.page.entries) {
    const ServerAttr* attr = names_.attr(entry.ino);
    if (attr == nullptr && entry.name != "..") return std::nullopt;
    out.attrs.push_back(attr != nullptr ? *attr : ServerAttr());
  }
  return out;
}

Task<Result<ServerPage>> MdsOps::readdir(InodeId dir, uint64_t cookie, uint32_t limit, bool plus,
                                         bool withChunk) {
  if (auto cached = cachedPage(dir, cookie, limit, plus)) co_return std::move(*cached);
  auto reply = co_await session_.query([=](Request r) {
    r.setWithChunk(withChunk);
    auto q = r.initReaddir();
    q.setIno(dir.value);
    q.setCookie(cookie);
    q.setLimit(limit);
    q.setPlus(plus);
  });
  CO_TRY(reply);
  co_return decode(*reply, [&](const InMessage& m) -> Result<ServerPage> {
    auto body = m.body<schema::MdsReply>();
    if (!body.isReaddir()) return fail(Errc::kBadMessage, "unexpected type of reply from the MDS");
    const uint64_t serial = body.getLeaseSerial();
    if (body.getDirLease()) leases_.granted(dir, LeaseMode::kRead, serial);
    ServerPage out;
    const auto entries = body.getReaddir().getEntries();
    out.page.entries.reserve(entries.size());
    if (plus) out.attrs.reserve(entries.size());
    for (auto e : entries) {
      DirEntry entry;
      entry.name = text(e.getName());
      entry.ino = InodeId{e.getIno()};
      entry.type = e.getType();
      entry.cookie = e.getCookie();
      if (body.getDirLease()) enterName(dir, entry.name, entry.ino);
      out.page.entries.push_back(std::move(entry));
      if (plus) {
        ServerAttr attr = readAttr(e.getAttr());
        attr.leaseSerial = serial;
        if (e.hasChunk()) attr.onlyChunk = readChunkAddr(e.getChunk());
        if (attr.ino) enter(attr);
        out.attrs.push_back(std::move(attr));
      }
    }
    out.page.end = body.getReaddir().getEnd();
    if (body.getDirLease() && cookie == 0 && out.page.end && !queue_.affects(dir))
      names_.learnListing(dir, out.page.entries);
    out.directory = readTimes(dir, S_IFDIR, body.getTimes());
    return out;
  });
}

Task<Result<void>> MdsOps::audit(Filesystem::Audited what, InodeId ino, std::string path,
                                 Caller caller) {
  auto reply = co_await session_.mutate(
      [&](Request r) {
        writeCaller(caller, r.initCaller());
        auto m = r.initMutate().initAudit();
        m.setIno(ino.value);
        if (what == Filesystem::Audited::kRead)
          m.setRead(bytes(path));
        else
          m.setUnlinked(bytes(path));
      },
      Repeat::kHarmless);
  if (!reply && reply.error().code != Errc::kNotSupported) co_return fail(reply.error());
  co_return Result<void>{};
}

Task<Result<Capacity>> MdsOps::statfs(InodeId ino) {
  auto reply = co_await session_.query([ino](Request r) {
    r.setStatfs();
    r.setStatfsOf(ino.value);
  });
  CO_TRY(reply);
  co_return decode(*reply, [](const InMessage& m) -> Result<Capacity> {
    auto body = m.body<schema::MdsReply>();
    if (!body.isStatfs()) return fail(Errc::kBadMessage, "unexpected type of reply from the MDS");
    auto s = body.getStatfs();
    return Capacity{s.getBytesTotal(), s.getBytesFree(),    s.getInodes(),
                    s.getInodesFree(), s.getRoomIfPurged(), s.getReadOnly()};
  });
}

Task<Result<ServerEntry>> MdsOps::open(InodeId ino, bool write) {
  auto reply = co_await session_.query([=](Request r) {
    auto open = r.initOpen();
    open.setIno(ino.value);
    open.setWrite(write);
  });
  CO_TRY(reply);
  co_return enter(decode(*reply, readEntryReply));
}

Task<Result<ServerEntry>> MdsOps::lease(InodeId ino, LeaseMode mode) {
  auto reply = co_await session_.query([=](Request r) {
    auto lease = r.initLease();
    lease.setIno(ino.value);
    lease.setWrite(mode != LeaseMode::kRead);
    lease.setShare(mode == LeaseMode::kShared);
  });
  CO_TRY(reply);
  auto entry = enter(decode(*reply, [](const InMessage& m) {
    auto read = readEntryReply(m);
    if (const auto body = m.body<schema::MdsReply>(); read && body.getShared()) {
      read->attr.lease = LeaseMode::kShared;
      read->attr.mayExtend = body.getMayExtend();
    }
    return read;
  }));
  if (entry && entry->attr.lease < mode)
    co_return fail(Errc::kBadMessage, "the MDS replied without granting the lease");
  co_return entry;
}

Task<Result<void>> MdsOps::renewLeases() {
  CO_TRY(co_await session_.query([](Request r) { r.setMap(UINT64_MAX); }));  // no map is newer
  co_return Result<void>{};
}

Task<Result<void>> MdsOps::returnLeases(std::vector<LeaseReturn> leases) {
  if (std::ranges::any_of(leases, [this](const auto& l) { return reports_.unreported(l.ino); }))
    co_await reports_.flush();
  CO_TRY(co_await session_.query([&](Request r) {
    auto list = r.initLeaseReturn(static_cast<uint32_t>(leases.size()));
    for (uint32_t i = 0; i < list.size(); ++i) {
      list[i].setIno(leases[i].ino.value);
      list[i].setSerial(leases[i].serial);
      list[i].setKeepRead(leases[i].keepRead);
      list[i].setSoft(leases[i].soft);
    }
  }));
  co_return Result<void>{};
}

namespace {
void fillChunks(schema::Chunks::Builder c, InodeId ino, uint32_t first, uint32_t count) {
  c.setIno(ino.value);
  c.setFirst(first);
  c.setCount(count);
}
}  // namespace

Task<Result<ChunkList>> MdsOps::chunks(InodeId ino, uint32_t first, uint32_t count) {
  auto reply =
      co_await session_.query([=](Request r) { fillChunks(r.initChunks(), ino, first, count); });
  CO_TRY(reply);
  co_return decode(*reply, readChunksReply);
}

Task<Result<ChunkList>> MdsOps::allocChunks(InodeId ino, uint32_t first, uint32_t count,
                                            SessionId holder, std::vector<ChunkId> near, bool own) {
  NameCache::Change changing(names_, ino);
  auto reply = co_await session_.mutate(
      [&](Request r) {
        auto alloc = r.initMutate().initAllocChunks();
        fillChunks(alloc, ino, first, count);
        alloc.setOwn(own);
        if (near.empty()) return;
        auto list = alloc.initNear(static_cast<uint32_t>(near.size()));
        for (uint32_t i = 0; i < near.size(); ++i) list.set(i, near[i].value);
      },
      Repeat::kHarmless, holder);
  CO_TRY(reply);
  co_return decode(*reply, readChunksReply);
}

Task<Result<ServerAttr>> MdsOps::removeChunks(InodeId ino, uint32_t first, uint32_t count,
                                              SessionId holder) {
  NameCache::Change changing(names_, ino);
  auto reply = co_await session_.mutate(
      [=](Request r) { fillChunks(r.initMutate().initRemoveChunks(), ino, first, count); },
      Repeat::kNever, holder);
  CO_TRY(reply);
  changing.done();
  co_return enter(decode(*reply, readAttrReply));
}

Task<Result<ServerAttr>> MdsOps::commitWrite(CommitRequest what, SessionId holder) {
  NameCache::Change changing(names_, what.ino);
  auto reply = co_await session_.mutate(
      [&](Request r) {
        auto c = r.initMutate().initCommitWrite();
        c.setIno(what.ino.value);
        c.setSize(what.size);
        c.setSetMtime(what.mtimeNs.has_value());
        c.setMtimeNs(what.mtimeNs.value_or(0));
        c.setClearSuid(what.clearSuid);
        if (!what.replaced.empty()) {
          auto replaced = c.initReplaced(static_cast<uint32_t>(what.replaced.size()));
          for (uint32_t i = 0; i < replaced.size(); ++i) {
            replaced[i].setIndex(what.replaced[i].first);
            replaced[i].setChunk(what.replaced[i].second.chunk.value);
            replaced[i].setWritten(what.replaced[i].second.written);
          }
        }
        c.setDropCapability(what.dropCapability);
        c.setSparse(what.sparse);
        c.setShared(leases_.shared(what.ino));
        c.setAllocatedEnd(what.allocatedEnd);
        if (what.freedTo != 0) {
          c.initFreed().setFrom(what.freedFrom);
          c.getFreed().setTo(what.freedTo);
        }
        c.setBlocks(what.blocks ? *what.blocks + 1 : 0);
        auto writers = c.initWriters(static_cast<uint32_t>(what.writers.size()));
        for (uint32_t i = 0; i < writers.size(); ++i) writeCaller(what.writers[i], writers[i]);
        if (what.written.empty()) return;
        auto list = c.initWritten(static_cast<uint32_t>(what.written.size()));
        for (uint32_t i = 0; i < list.size(); ++i) {
          list[i].setIndex(what.written[i].first);
          list[i].setChunk(what.written[i].second.value);
        }
      },
      Repeat::kNever, holder);
  CO_TRY(reply);
  changing.done();
  co_return enter(decode(*reply, readAttrReply));
}

Task<Result<std::vector<InodeId>>> MdsOps::accessed(const std::vector<AccessTime>& accesses,
                                                    bool always) {
  auto reply = co_await session_.mutate(
      [&](Request r) {
        auto m = r.initMutate().initAccessed();
        m.setAlways(always);
        auto list = m.initAccesses(static_cast<uint32_t>(accesses.size()));
        for (uint32_t i = 0; i < list.size(); ++i) {
          list[i].setIno(accesses[i].ino.value);
          list[i].setTimeNs(accesses[i].atNs);
        }
      },
      Repeat::kNever);
  CO_TRY(reply);
  co_return decode(*reply, [](const InMessage& m) -> Result<std::vector<InodeId>> {
    auto body = m.body<schema::MdsReply>();
    if (!body.isAccessed()) return fail(Errc::kBadMessage, "unexpected type of reply from the MDS");
    std::vector<InodeId> different;
    for (uint64_t ino : body.getAccessed()) different.emplace_back(ino);
    std::ranges::sort(different);
    return different;
  });
}

Task<Result<ServerAttr>> MdsOps::tailCleaned(InodeId ino, uint64_t size, SessionId holder) {
  NameCache::Change changing(names_, ino);
  auto reply = co_await session_.mutate(
      [=](Request r) {
        auto t = r.initMutate().initTailCleaned();
        t.setIno(ino.value);
        t.setSize(size);
      },
      Repeat::kHarmless, holder);
  CO_TRY(reply);
  changing.done();
  co_return enter(decode(*reply, readAttrReply));
}

}  // namespace cairn::client

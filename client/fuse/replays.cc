#include "client/fuse/replays.h"

#include <unistd.h>

#include "client/fuse/raw_reply.h"
#include "client/fuse/request_parts.h"
#include "common/base/snapshot_inodes.h"

namespace cairn::client {

namespace {

// The number of a file that a replay has opened. FuseEdge::newOpenId() begins at 1.
constexpr uint64_t kReplayedOpen = 0;
// A placeholder has the number of the `.snap` of an inode that no filesystem will reach. The lowest
// bit is set for a directory.
constexpr uint64_t kFirstPlaceholder = uint64_t{1} << (kViewShift - 1);

bool isPlaceholder(InodeId ino) {
  return viewOf(ino) == kListView && liveOf(ino).value >= kFirstPlaceholder;
}

template <class T>
bool foundNothing(const Result<T>& result) {
  return !result && (result.error().code == Errc::kNotFound || result.error().code == Errc::kStale);
}

Attr inventedAttr(InodeId ino, uint32_t type, uint32_t generation = 0) {
  Attr attr;
  attr.ino = ino;
  attr.generation = generation;
  attr.mode = type | S_IRWXU;
  attr.nlink = 1;
  attr.uid = ::geteuid();
  attr.gid = ::getegid();
  return attr;
}

Attr placeholderAttr(InodeId ino) {
  return inventedAttr(ino, (ino.value & 1) != 0 ? S_IFDIR : S_IFREG);
}

}  // namespace

// The kernel may cache none of these replies, so other threads never see them.
class Replays::Replay {
 public:
  Replay(FuseEdge& edge, uint32_t thread, uint64_t openDir, const ReplayPlan& plan)
      : directory(openDir),
        edge_(edge),
        plan_(plan),
        note_(edge.fs.succession().crashNotes(),
              {.kind = CrashFact::Kind::kReplay, .id = openDir, .pid = thread}) {
    for (ReplayedName& n : plan_.names) n.name[sizeof n.name - 1] = '\0';
  }

  // `self` keeps the object alive if the thread is killed.
  static Task<Result<void>> serve(std::shared_ptr<Replay> self, fuse_in_header header,
                                  std::string body) {
    co_return co_await self->reply(header, body.c_str());
  }

  const uint64_t directory;

 private:
  Task<Result<void>> reply(fuse_in_header header, std::string name) {
    const InodeId ino(header.nodeid);
    const bool onInode = header.opcode == FUSE_REMOVEXATTR || header.opcode == FUSE_OPEN;
    if (const bool byName = header.opcode == FUSE_LOOKUP; byName || header.opcode == FUSE_GETATTR) {
      auto search = byName ? lookup(ino, name) : attrOf(ino);
      auto attr = co_await std::move(search);
      if (attr) co_await edge_.settleSize(*attr);
      co_return byName ? giveEntry(header.unique, attr) : giveAttr(header.unique, attr);
    }
    // The kernel sends this to clear set-id bits. A reply would force a size on it (edge.h).
    if (header.opcode == FUSE_SETATTR) co_return fail(Errc::kPermission);
    if (onInode ? ino.value != plan_.touched
                : !shown_[0] || (plan_.names[1].dir != 0 && !shown_[1]))
      co_return fail(Errc::kExists, "the change is outdated");
    if (header.opcode == FUSE_MKNOD || header.opcode == FUSE_MKDIR)
      co_return giveEntry(header.unique, placeholder(header.opcode == FUSE_MKDIR));
    fuse_open_out opened{};
    opened.fh = kReplayedOpen;
    opened.open_flags = FOPEN_KEEP_CACHE;
    edge_.answer(header.unique, 0, header.opcode == FUSE_OPEN ? bytesOf(opened) : "");
    co_return Result<void>{};
  }

  Task<Result<Attr>> lookup(InodeId dir, std::string name) {
    Result<Attr> actual = fail(Errc::kNotFound);
    if (!isPlaceholder(dir)) actual = co_await edge_.fs.lookup(dir, name);
    if (foundNothing(actual))
      actual = fail(Errc::kNotFound);
    else
      CO_TRY(actual);
    for (size_t i = 0; i < std::size(plan_.names); ++i) {
      const ReplayedName& n = plan_.names[i];
      if (n.dir != dir.value || n.name != name) continue;
      shown_[i] = n.actual == (actual ? actual->ino.value : 0);
      if (shown_[i]) co_return co_await earlierState(n);
    }
    co_return actual;
  }

  Task<Result<Attr>> earlierState(const ReplayedName& n) {
    using enum ReplayedName::Shows;
    const InodeId ino(n.ino);
    if (n.shows == kFile || n.shows == kDirectory) co_return placeholder(n.shows == kDirectory);
    if (n.shows == kMoved) {
      const auto attr = co_await attrOf(ino);
      if (foundNothing(attr)) co_return placeholder(false);
      // During a rename, the kernel cannot move a cached directory back to another parent.
      if (attr && S_ISDIR(attr->mode) && n.dir != plan_.names[1].dir) co_return placeholder(true);
      co_return attr;
    }
    if (n.shows != kRemoved || edge_.known(ino).lookups == 0) co_return fail(Errc::kNotFound);
    const auto attr = co_await edge_.fs.getattr(ino);
    if (attr && attr->nlink != 0) co_return fail(Errc::kNotFound);
    co_return foundNothing(attr) ? remembered(ino) : attr;
  }

  // An existing inode always gets its true attributes, because the kernel adopts their size.
  Task<Result<Attr>> attrOf(InodeId ino) {
    if (isPlaceholder(ino)) co_return placeholderAttr(ino);
    const auto attr = co_await edge_.fs.getattr(ino);
    co_return foundNothing(attr) ? remembered(ino) : attr;
  }

  [[nodiscard]] Result<Attr> remembered(InodeId ino) const {
    const auto known = edge_.known(ino);
    if (known.type == 0) return fail(Errc::kNotFound);
    return inventedAttr(ino, known.type, known.generation);
  }

  Attr placeholder(bool isDirectory) {
    const uint64_t even = edge_.env.random.next() & (kFirstPlaceholder - 2);
    return placeholderAttr(
        inView(kListView, InodeId(kFirstPlaceholder | even | (isDirectory ? 1 : 0))));
  }

  Result<void> giveEntry(uint64_t unique, const Result<Attr>& attr) {
    TRY(attr);
    fuse_entry_param entry{};
    entry.ino = edge_.nodeOf(attr->ino);
    entry.generation = attr->generation;
    entry.attr = edge_.statOf(*attr);
    if (edge_.answer(unique, 0, bytesOf(rawEntry(entry))) == 0) edge_.entryGiven(entry);
    return {};
  }

  Result<void> giveAttr(uint64_t unique, const Result<Attr>& attr) {
    TRY(attr);
    fuse_attr_out out{};
    out.attr = rawAttr(edge_.statOf(*attr));
    edge_.answer(unique, 0, bytesOf(out));
    return {};
  }

  FuseEdge& edge_;
  ReplayPlan plan_;
  const CrashNote note_;
  bool shown_[2] = {};  // for each name of the plan: its last lookup showed the earlier state
};

void Replays::prepare(uint32_t thread, uint64_t directory, const ReplayPlan& plan) {
  threads_[thread] = std::make_shared<Replay>(edge_, thread, directory, plan);
}

void Replays::end(uint64_t directory) {
  std::erase_if(threads_, [=](const auto& entry) { return entry.second->directory == directory; });
}

bool Replays::take(std::string_view request) {
  const auto& header = *reinterpret_cast<const fuse_in_header*>(request.data());
  switch (header.opcode) {
    case FUSE_FALLOCATE:
    case FUSE_FLUSH:
    case FUSE_RELEASE:  // may arrive after the replay has ended
      static_assert(offsetof(fuse_fallocate_in, fh) == 0 && offsetof(fuse_flush_in, fh) == 0);
      if (bodyIn<fuse_release_in>(request).fh != kReplayedOpen) return false;
      edge_.answer(header.unique, 0, {});
      return true;
    case FUSE_GETXATTR:
      if (!isPlaceholder(InodeId(header.nodeid))) return false;
      edge_.answer(header.unique, ENODATA, {});
      return true;
    case FUSE_LOOKUP:
    case FUSE_GETATTR:
    case FUSE_SETATTR:
    case FUSE_REMOVEXATTR:
    case FUSE_OPEN:
    case FUSE_MKNOD:
    case FUSE_MKDIR:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
    case FUSE_RENAME2:
      if (!has(header.pid)) return false;
      edge_.run(header.unique, "replay",
                Replay::serve(threads_.at(header.pid), header,
                              std::string(request.substr(sizeof header))));
      return true;
    default:
      return false;
  }
}

}  // namespace cairn::client

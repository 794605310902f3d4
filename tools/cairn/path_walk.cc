#include "tools/cairn/path_walk.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <climits>
#include <deque>
#include <filesystem>
#include <map>
#include <sstream>

#include "client/fuse/mount_table.h"
#include "common/base/text.h"
#include "common/wire/cluster_key.h"

namespace cairn::tools {

namespace {

using Names = std::deque<std::string>;
constexpr int kMaxLinks = 40;  // the kernel's limit

void putInFront(Names& names, const std::string& path) {
  Names parts;
  std::istringstream in(path);
  for (std::string name; std::getline(in, name, '/');)
    if (!name.empty() && name != ".") parts.push_back(name);
  names.insert(names.begin(), parts.begin(), parts.end());
}

std::string parentOf(const std::string& path) {
  const auto slash = path.rfind('/');
  return slash == 0 || slash == std::string::npos ? "/" : path.substr(0, slash);
}

std::map<std::string, client::MountLine> cairnMounts() {
  std::map<std::string, client::MountLine> mounts;
  for (const client::MountLine& m : client::mountTable()) {
    // A later mount on the same point hides the earlier one.
    if (m.isCairn())
      mounts[m.directory] = m;
    else
      mounts.erase(m.directory);
  }
  return mounts;
}

// Until the kernel has asked for the attributes of a mount's top, it assumes the inode number 1.
Result<InodeId> inodeAt(const std::string& point) {
  struct statx st{};
  for (int sync : {AT_STATX_DONT_SYNC, AT_STATX_SYNC_AS_STAT}) {
    if (::statx(AT_FDCWD, point.c_str(), sync, STATX_INO, &st) != 0)
      return fail(errnoError(errno, quotedName(point)));
    if (st.stx_ino != kRootInode.value) break;
  }
  return InodeId(st.stx_ino);
}

WalkedFile fileOf(schema::Attr::Reader a) {
  return {InodeId(a.getIno()), PoolId(a.getPool()), a.getMode(), a.getChunkCount(), a.getSize()};
}

Task<Result<WalkedFile>> attributes(MdsConnection& connection, InodeId ino) {
  auto reply =
      co_await connection.ask([ino](schema::MdsRequest::Builder b) { b.setGetattr(ino.value); });
  CO_TRY(reply);
  co_return fileOf(reply->body<schema::MdsReply>().getAttr());
}

using Listed = schema::ReaddirReply::DirEntry::Reader;

// Lists `dir` until `take` returns true. Errors: kNotFound if it never does.
Task<Result<void>> search(MdsConnection& connection, InodeId dir,
                          std::function<bool(Listed)> take) {
  constexpr uint32_t kPage = 1024;
  uint64_t cookie = 0;
  for (bool end = false; !end;) {
    auto reply = co_await connection.ask([&](schema::MdsRequest::Builder b) {
      auto r = b.initReaddir();
      r.setIno(dir.value);
      r.setCookie(cookie);
      r.setLimit(kPage);
      r.setPlus(true);
    });
    CO_TRY(reply);
    auto page = reply->body<schema::MdsReply>().getReaddir();
    for (auto e : page.getEntries()) {
      cookie = e.getCookie();
      if (take(e)) co_return {};
    }
    end = page.getEnd() || page.getEntries().size() == 0;
  }
  co_return fail(Errc::kNotFound);
}

// Uses a listing, which the MDS serves from its own state. A lookup of a file that is being written
// would wait for the writer's lease, and that writer may be the one that hangs.
Task<Result<WalkedFile>> findName(MdsConnection& connection, InodeId dir, const std::string& name) {
  WalkedFile file;
  auto found = co_await search(connection, dir, [&](Listed e) {
    file = fileOf(e.getAttr());
    return nameText(e.getName()) == name;
  });
  if (!found && found.error().code == Errc::kNotFound)
    found.error().message = quotedName(name) + ": there is no such name";
  CO_TRY(found);
  co_return file;
}

Task<Result<std::string>> linkTarget(MdsConnection& connection, InodeId ino) {
  auto reply =
      co_await connection.ask([ino](schema::MdsRequest::Builder b) { b.setReadlink(ino.value); });
  CO_TRY(reply);
  auto data = reply->body<schema::MdsReply>().getData();
  co_return std::string(data.asChars().begin(), data.size());
}

std::string joined(std::string path, const Names& names) {
  for (const auto& name : names) path += "/" + name;
  return path;
}

}  // namespace

Result<MountEntry> enterMount(const std::string& path) {
  const auto mounts = cairnMounts();
  Names names;
  putInFront(names, path);
  if (!path.starts_with('/')) {
    std::error_code error;
    const std::string here = std::filesystem::current_path(error);
    if (error) return fail(errnoError(error.value(), quotedName(path)));
    putInFront(names, here);
  }
  std::string at = "/";
  int links = 0;
  while (true) {
    if (auto m = mounts.find(at); m != mounts.end()) {
      auto servers = parseEndpoints(m->second.source);
      TRY(servers);
      const bool whole = m->second.subdirectory.empty();
      const auto base = whole ? kRootInode : inodeAt(at);
      TRY(base);
      return MountEntry{at,
                        *base,
                        whole ? m->second.root : "/",
                        std::move(*servers),
                        {names.begin(), names.end()}};
    }
    if (names.empty()) break;
    const std::string name = names.front();
    names.pop_front();
    if (name == "..") {
      at = parentOf(at);
      continue;
    }
    const std::string next = (at == "/" ? "" : at) + "/" + name;
    char target[PATH_MAX];
    // Makes no system call on a mount point, because its filesystem would have to reply.
    if (mounts.contains(next)) {
      at = next;
      continue;
    }
    const ssize_t n = ::readlink(next.c_str(), target, sizeof target);
    if (n < 0 && errno != EINVAL) return fail(errnoError(errno, quotedName(next)));
    if (n < 0) {
      at = next;
      continue;
    }
    if (++links > kMaxLinks)
      return fail(Errc::kLoop, quotedName(path) + ": too many symbolic links");
    const std::string link(target, static_cast<size_t>(n));
    putInFront(names, link);
    if (link.starts_with('/')) at = "/";
  }
  return fail(Errc::kInvalid, quotedName(path) + " is not on a mounted Cairn filesystem");
}

Task<Result<Walked>> walk(MdsConnection& connection, MountEntry entry) {
  Names names(entry.rest.begin(), entry.rest.end());
  auto root = co_await attributes(connection, entry.base);
  CO_TRY(root);
  WalkedFile at = *root;
  putInFront(names, entry.subtree);
  size_t toTop = names.size() - entry.rest.size();
  InodeId top = at.ino;  // the inode that the mount point shows, once `toTop` is 0
  int links = 0;
  while (!names.empty()) {
    const std::string name = names.front();
    names.pop_front();
    if (name == ".." && at.ino == top) co_return Walked{{}, joined(parentOf(entry.point), names)};
    if (!S_ISDIR(at.mode))
      co_return fail(Errc::kNotDirectory, quotedName(name) + ": its parent is not a directory");
    Result<WalkedFile> next = at;
    if (names.empty() && name != "..") {
      next = co_await findName(connection, at.ino, name);
    } else {
      auto reply = co_await connection.ask([&](schema::MdsRequest::Builder b) {
        auto l = b.initLookup();
        l.setParent(at.ino.value);
        l.setName(capnp::Data::Reader(reinterpret_cast<const kj::byte*>(name.data()), name.size()));
      });
      CO_TRY(reply);
      next = fileOf(reply->body<schema::MdsReply>().getEntry().getAttr());
    }
    CO_TRY(next);
    if (!S_ISLNK(next->mode)) {
      at = *next;
      if (toTop > 0 && --toTop == 0) top = at.ino;
      continue;
    }
    if (++links > kMaxLinks)
      co_return fail(Errc::kLoop, quotedName(name) + ": too many symbolic links");
    auto target = co_await linkTarget(connection, next->ino);
    CO_TRY(target);
    if (target->starts_with('/')) co_return Walked{{}, joined(*target, names)};
    putInFront(names, *target);
  }
  co_return Walked{at, {}};
}

Task<Result<void>> withWalkedFile(Env& env, std::string path, WalkedWork work) {
  constexpr int kMaxMounts = 40;
  auto mount = enterMount(path);
  CO_TRY(mount);
  const std::string firstPoint = mount->point;
  // The path may lead to another cluster, which has another key.
  std::optional<ClusterKeys> otherKeys;
  for (int i = 0; i < kMaxMounts; ++i) {
    Env there = env;
    if (mount->point != firstPoint) {
      there.keys = &otherKeys.emplace(ClusterKeys::ofProcess(""));
      CO_TRY(otherKeys->load());
    }
    MdsConnection mds(there, mount->servers);
    auto walked = co_await walk(mds, *mount);
    co_await mds.close();
    if (!walked) {
      const Error& e = walked.error();
      co_return fail(e.code, quotedName(path) + ": " + (e.message.empty() ? e.text() : e.message));
    }
    if (walked->elsewhere.empty()) co_return co_await work(there, *mount, walked->file);
    mount = enterMount(walked->elsewhere);
    CO_TRY(mount);
  }
  co_return fail(Errc::kLoop, quotedName(path) + ": too many symbolic links");
}

Task<Result<std::string>> pathOfDirectory(MdsConnection& connection, InodeId dir) {
  std::string path, name;
  while (dir != kRootInode) {
    auto reply =
        co_await connection.ask([dir](schema::MdsRequest::Builder b) { b.setGetattr(dir.value); });
    CO_TRY(reply);
    const InodeId parent{reply->body<schema::MdsReply>().getAttr().getParent()};
    auto found = co_await search(connection, parent, [&](Listed e) {
      name = nameText(e.getName());
      return e.getIno() == dir.value;
    });
    CO_TRY(found);
    path.insert(0, "/" + name);
    dir = parent;
  }
  co_return path;
}

}  // namespace cairn::tools

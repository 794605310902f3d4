// The limit of FUSE on this machine: a filesystem in memory that keeps names and attributes, stores
// only the first block of a file, and gives the kernel the timeouts that Cairn gives.
//
//   empty_fs DIR      serves until `umount DIR`
#define FUSE_USE_VERSION 314
#include <fuse3/fuse_lowlevel.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <deque>
#include <map>
#include <string>
#include <vector>

namespace {

constexpr double kNameSeconds = 0.1, kAttrSeconds = 5;
constexpr size_t kStoredBytes = 4096;

struct Node {
  struct stat attr{};
  std::string data;
  std::map<std::string, fuse_ino_t> names;
};
using Listing = std::vector<std::pair<std::string, fuse_ino_t>>;
std::deque<Node> nodes(2);  // by inode number

fuse_entry_param entryOf(fuse_ino_t ino) {
  return {ino, 0, nodes[ino].attr, kAttrSeconds, kNameSeconds};
}

void replyEntry(fuse_req_t r, fuse_ino_t ino) {
  const fuse_entry_param entry = entryOf(ino);
  fuse_reply_entry(r, &entry);
}

fuse_ino_t make(fuse_ino_t dir, const char* name, mode_t mode, const char* data = "") {
  Node& node = nodes.emplace_back();
  node.data = data;
  node.attr.st_ino = nodes.size() - 1;
  node.attr.st_mode = mode;
  node.attr.st_nlink = 1;
  node.attr.st_size = std::ssize(node.data);
  return nodes[dir].names[name] = node.attr.st_ino;
}

void addNames(fuse_lowlevel_ops& ops) {
  ops.lookup = [](auto r, auto dir, auto name) {
    auto found = nodes[dir].names.find(name);
    if (found != nodes[dir].names.end()) return replyEntry(r, found->second);
    fuse_reply_err(r, ENOENT);
  };
  ops.mkdir = [](auto r, auto dir, auto name, auto mode) {
    replyEntry(r, make(dir, name, S_IFDIR | mode));
  };
  ops.symlink = [](auto r, auto target, auto dir, auto name) {
    replyEntry(r, make(dir, name, S_IFLNK | 0777, target));
  };
  ops.link = [](auto r, auto ino, auto dir, auto name) {
    replyEntry(r, nodes[dir].names[name] = ino);
  };
  ops.create = [](auto r, auto dir, auto name, auto mode, auto info) {
    const fuse_entry_param entry = entryOf(make(dir, name, mode));
    fuse_reply_create(r, &entry, info);
  };
  ops.unlink = ops.rmdir = [](auto r, auto dir, auto name) {
    fuse_reply_err(r, nodes[dir].names.erase(name) != 0 ? 0 : ENOENT);
  };
  ops.rename = [](auto r, auto dir, auto name, auto newDir, auto newName, auto) {
    nodes[newDir].names[newName] = nodes[dir].names.extract(name).mapped();
    fuse_reply_err(r, 0);
  };
  ops.opendir = [](auto r, auto dir, auto info) {
    const auto& names = nodes[dir].names;
    info->fh = reinterpret_cast<uint64_t>(new Listing(names.begin(), names.end()));
    fuse_reply_open(r, info);
  };
  ops.readdirplus = [](auto r, auto, size_t size, off_t at, auto info) {
    const Listing& all = *reinterpret_cast<Listing*>(info->fh);
    std::string out(size, '\0');
    size_t used = 0;
    for (; at < std::ssize(all); ++at) {
      const fuse_entry_param entry = entryOf(all[at].second);
      const size_t n =
          fuse_add_direntry_plus(r, &out[used], size - used, all[at].first.c_str(), &entry, at + 1);
      if (n > size - used) break;
      used += n;
    }
    fuse_reply_buf(r, out.data(), used);
  };
  ops.releasedir = [](auto r, auto, auto info) {
    delete reinterpret_cast<Listing*>(info->fh);
    fuse_reply_err(r, 0);
  };
}

void addFiles(fuse_lowlevel_ops& ops) {
  ops.getattr = [](auto r, auto ino, auto) { fuse_reply_attr(r, &nodes[ino].attr, kAttrSeconds); };
  ops.setattr = [](auto r, auto ino, auto to, int valid, auto) {
    struct stat& attr = nodes[ino].attr;
    if ((valid & FUSE_SET_ATTR_MODE) != 0) attr.st_mode = to->st_mode;
    if ((valid & FUSE_SET_ATTR_SIZE) != 0) attr.st_size = to->st_size;
    if ((valid & FUSE_SET_ATTR_MTIME) != 0) attr.st_mtim = to->st_mtim;
    fuse_reply_attr(r, &attr, kAttrSeconds);
  };
  ops.readlink = [](auto r, auto ino) { fuse_reply_readlink(r, nodes[ino].data.c_str()); };
  ops.getxattr = [](auto r, auto, auto, auto) { fuse_reply_err(r, ENODATA); };
  ops.flush = [](auto r, auto, auto) { fuse_reply_err(r, 0); };
  ops.fsync = [](auto r, auto, auto, auto) { fuse_reply_err(r, 0); };
  ops.write = [](auto r, auto ino, auto data, size_t size, off_t at, auto) {
    Node& node = nodes[ino];
    if (at == 0) node.data.assign(data, std::min(size, kStoredBytes));
    node.attr.st_size = std::max(node.attr.st_size, at + static_cast<off_t>(size));
    fuse_reply_write(r, size);
  };
  ops.read = [](auto r, auto ino, size_t size, off_t at, auto) {
    static std::string out(1 << 20, '\0');
    if (at == 0) std::ranges::copy(nodes[ino].data, out.begin());
    const auto left = static_cast<size_t>(std::max<off_t>(nodes[ino].attr.st_size - at, 0));
    fuse_reply_buf(r, out.data(), std::min({size, left, out.size()}));
  };
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fputs("usage: empty_fs DIR\n", stderr);
    return 2;
  }
  nodes[FUSE_ROOT_ID].attr.st_ino = nodes[FUSE_ROOT_ID].attr.st_nlink = 1;
  nodes[FUSE_ROOT_ID].attr.st_mode = S_IFDIR | 0755;
  fuse_lowlevel_ops ops{};
  addNames(ops);
  addFiles(ops);
  std::string option = "-odefault_permissions";
  char* words[] = {argv[0], option.data(), nullptr};
  fuse_args args = FUSE_ARGS_INIT(2, words);
  fuse_session* session = fuse_session_new(&args, &ops, sizeof ops, nullptr);
  if (session == nullptr || fuse_session_mount(session, argv[1]) != 0) return 1;
  const int failed = fuse_session_loop(session);
  fuse_session_unmount(session);
  fuse_session_destroy(session);
  return failed != 0 ? 1 : 0;
}

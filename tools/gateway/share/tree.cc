#include "tools/gateway/share/tree.h"

#include <fcntl.h>

#include <cstdio>

#include "client/core/acl.h"
#include "common/base/reserved_names.h"
#include "common/base/snapshot_inodes.h"
#include "common/mirror/ledger_names.h"
#include "tools/gateway/s3/versioning.h"

namespace cairn::share {

Outcome<void> checkChangeable(const Resource& r) {
  if ((r.attr && inSnapshot(r.attr->ino)) || (r.parent && inSnapshot(r.parent->ino)))
    return refuse(403, shown(r.path) + " belongs to a snapshot; change a copy instead");
  if (r.versioned)
    return refuse(403, shown(r.path) + " belongs to a bucket with versions; change it over S3");
  if (r.attr)
    if (auto allowed = r.attr->protection.allowsChanging(); !allowed)
      return refuse(403, shown(r.path) + " cannot change: " + allowed.error().message);
  return {};
}

Resource Resource::child(const std::string& name, std::optional<Attr> found) const {
  return {path + '/' + name, found, isDirectory() ? attr : std::nullopt, versioned};
}

bool Resource::reserved() const {
  const std::string last = name();
  return last == kViewStateName || last == kLedgers || last == kVolumesName ||
         last.starts_with(".cairn-");  // kBucketWorkName, spare names, unfinished copies
}

bool Resource::served() const {
  return !reserved() && (!attr || S_ISREG(attr->mode) || gateway::plainDirectory(*attr));
}

Outcome<void> Resource::exists() const {
  if (!attr) return refuse(404, "there is no such file or directory");
  return {};
}

Task<Result<void>> checkRoot(client::Filesystem& fs, TaskScope& closes, const Root& root) {
  Tree tree(fs, closes, root, {}, false);
  auto top = co_await tree.find("");
  if (top) co_return Result<void>{};
  co_return fail(top.error().status == 503 ? Errc::kUnavailable : Errc::kInvalid,
                 top.error().message);
}

Task<Outcome<std::string>> Tree::attribute(InodeId ino, std::string name) {
  auto value = co_await fs.getxattr(ino, std::move(name));
  if (!value && value.error().code != Errc::kNoAttribute) co_return fail(value.error());
  co_return value.value_or("");
}

Task<Outcome<void>> Tree::examine(Resource& resource) {
  if (changing_ && resource.isDirectory()) {
    auto setting = co_await attribute(resource.attr->ino, s3::kVersioningXattr);
    CO_TRY(setting);
    resource.versioned |= !setting->empty();
  }
  co_return Outcome<void>{};
}

Task<Outcome<void>> Tree::descend(Resource& at, std::string name) {
  at = at.child(name);
  if (at.parent) {
    auto found = co_await fs.lookup(at.parent->ino, std::move(name));
    if (!found && !gateway::vanished(found.error())) co_return fail(found.error());
    if (found) at.attr = *found;
  }
  co_return co_await examine(at);
}

// Each request looks the path up, so that the service follows a directory that is replaced.
Task<Outcome<Resource>> Tree::top() {
  auto root = co_await fs.getattr(fs.root());
  CO_TRY(root);
  Resource at{"", *root};
  CO_TRY(co_await examine(at));
  for (const std::string& name : gateway::split(root_.path, '/')) {
    if (!name.empty()) CO_TRY(co_await descend(at, name));
    if (!at.isDirectory() || !at.served())
      co_return refuse(500, root_.setting + ": " + shown(root_.path) +
                                " is not an ordinary directory of the filesystem; make it on a "
                                "mount, and give its path without the mount point");
  }
  co_return Resource{"", at.attr, {}, at.versioned};
}

Task<Outcome<Resource>> Tree::find(std::string path) {
  auto at = co_await top();
  CO_TRY(at);
  for (const std::string& name : gateway::split(path, '/')) {
    if (name.empty()) continue;
    if (at->isDirectory()) CO_TRY(co_await may(X_OK, *at->attr, at->path));
    CO_TRY(co_await descend(*at, name));
    if (at->reserved())
      co_return refuse(403, "the name " + shown(name) + " is reserved; choose another");
    if (!at->served())
      co_return refuse(403, shown(at->path) +
                                " is a symbolic link, a view or a special file; use it on a mount");
  }
  co_return at;
}

Task<Outcome<bool>> Tree::isInPlace(const Resource& resource) {
  auto now = co_await find(resource.path);
  CO_TRY(now);
  co_return now->attr && now->attr->ino == resource.attr->ino &&
      now->parent->ino == resource.parent->ino;
}

Task<Outcome<void>> Tree::list(const Resource& directory, Page& page) {
  constexpr uint32_t kPageEntries = 256;
  if (directory.path.size() > kLongestPath)
    co_return refuse(414, "the tree is too deep; use a mount");
  CO_TRY(co_await may(R_OK | X_OK, *directory.attr, directory.path));
  auto read = co_await fs.readdir(directory.attr->ino, page.cookie, kPageEntries, true);
  CO_TRY(read);
  page.entries.clear();
  page.last = read->end;
  for (client::DirEntry& entry : read->entries) {
    page.cookie = entry.cookie;
    if (entry.name == "." || entry.name == "..") continue;
    if (!entry.attr) {
      auto attr = co_await fs.getattr(entry.ino);
      if (!attr && gateway::vanished(attr.error())) continue;
      CO_TRY(attr);
      entry.attr = *attr;
    }
    page.entries.push_back(directory.child(entry.name, entry.attr));
  }
  co_return Outcome<void>{};
}

Task<Outcome<File>> Tree::open(const Resource& file) {
  CO_TRY(co_await may(R_OK, *file.attr, file.path));
  auto opened = co_await fs.open(file.attr->ino, O_RDONLY, false, user.caller);
  CO_TRY(opened);
  co_return own(std::move(*opened));
}

Task<Outcome<void>> Tree::may(uint32_t rights, const Attr& attr, std::string path) {
  static constexpr std::pair<uint32_t, const char*> kVerbs[] = {
      {R_OK, "read "}, {W_OK, "change "}, {X_OK, "enter "}};
  Outcome<std::string> acl;
  if (!owns(attr)) acl = co_await attribute(attr.ino, client::kAccessAcl);
  CO_TRY(acl);
  for (const auto& [right, verb] : kVerbs)
    if ((rights & right) != 0 && !client::permits(attr.uid, attr.gid, attr.mode, *acl, user, right))
      co_return refuse(403, user.name + " (uid " + std::to_string(user.caller.uid) + ") may not " +
                                verb + shown(path) + "; its owner can allow that on a mount");
  co_return Outcome<void>{};
}

Task<Outcome<void>> Tree::mayWrite(const Resource& r) {
  CO_TRY(checkChangeable(r));
  if (r.isDirectory() && (r.attr->mode & S_ISVTX) != 0 && !owns(*r.attr))  // as in xattr(7)
    co_return refuse(403, shown(r.path) + " is sticky; only its owner may change or lock it");
  if (r.attr) co_return co_await may(W_OK, *r.attr, r.path);
  if (!r.parent)
    co_return refuse(409, "there is no directory " + shown(parentOf(r.path)) + "; make it first");
  co_return co_await may(W_OK, *r.parent, parentOf(r.path));
}

Task<Outcome<void>> Tree::mayRemove(const Resource& r) {
  if (!r.parent) co_return refuse(403, "the exported directory must stay; name its entries");
  Resource name = r;  // a sealed file may go after its retention
  if (r.attr && r.attr->protection.allowsRemoving(fs.mdsTimeNs())) name.attr->protection = {};
  CO_TRY(checkChangeable(name));
  CO_TRY(r.parent->protection.allowsChanging());
  if ((r.parent->mode & S_ISVTX) != 0 && !owns(*r.parent) && !owns(*r.attr))
    co_return refuse(403,
                     shown(r.path) + " is in a sticky directory; only its owner may remove it");
  co_return co_await may(W_OK, *r.parent, parentOf(r.path));
}

Task<Outcome<void>> Tree::move(const Resource& from, const Resource& to, bool overwrite) {
  CO_TRY(co_await mayRemove(from));
  CO_TRY(co_await (to.attr ? mayRemove(to) : mayWrite(to)));
  if (from.isDirectory() && from.parent->ino != to.parent->ino)  // as in rename(2)
    CO_TRY(co_await may(W_OK, *from.attr, from.path));
  // For two links to one file, rename() would keep both names.
  if (to.attr && to.attr->ino == from.attr->ino && to.attr->nlink > 1 && !to.isDirectory()) {
    CO_TRY(co_await fs.unlink(from.parent->ino, from.name(), user.caller));
    co_return Outcome<void>{};
  }
  // In a sticky directory, only the file whose owner was checked may be replaced.
  const bool sticky = (to.parent->mode & S_ISVTX) != 0;
  const uint32_t flags = overwrite && (to.attr || !sticky) ? 0 : RENAME_NOREPLACE;
  CO_TRY(co_await fs.rename(from.parent->ino, from.name(), to.parent->ino, to.name(), flags,
                            user.caller, {}, sticky && to.attr ? &*to.attr : nullptr));
  co_return Outcome<void>{};
}

}  // namespace cairn::share

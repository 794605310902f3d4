#include "tools/gateway/share/draft.h"

#include <fcntl.h>

#include "client/core/acl.h"

namespace cairn::share {

Task<Outcome<void>> dropAttribute(Tree& tree, InodeId ino, const char* name) {
  auto old = co_await tree.attribute(ino, name);  // usually needs no request
  CO_TRY(old);
  if (!old->empty()) CO_TRY(co_await tree.fs.removexattr(ino, name, tree.user.caller));
  co_return Outcome<void>{};
}

Task<Outcome<File>> makeDraft(Tree& tree, const Resource& target, uint32_t mode) {
  auto made = co_await tree.fs.tmpfile(target.parent->ino, S_IFREG | mode, tree.maker(), O_WRONLY);
  CO_TRY(made);
  co_return tree.own(std::move(*made));
}

// New content loses the set-ID bits and the capabilities, as after write(2). Cairn's own
// attributes, such as an S3 record, describe the old content.
Task<Outcome<void>> inherit(Tree& tree, File draft, const Attr& old) {
  const InodeId ino = draft->attr.ino;
  auto names = co_await tree.fs.listxattr(old.ino);
  CO_TRY(names);
  CO_TRY(co_await dropAttribute(tree, ino, client::kAccessAcl));  // from a default ACL
  for (const std::string& name : *names) {
    if (name == "security.capability" || name.starts_with("trusted.cairn.")) continue;
    auto value = co_await tree.fs.getxattr(old.ino, name);
    if (!value && value.error().code == Errc::kNoAttribute) continue;
    CO_TRY(value);
    CO_TRY(co_await tree.fs.setxattr(ino, name, *value, 0, false, tree.user.caller));
  }
  auto now = co_await tree.fs.getattr(ino);
  CO_TRY(now);
  client::AttrChange change;
  change.caller = tree.user.caller;
  if (now->mode != old.mode) change.mode = old.mode & 0777;
  if (now->uid != old.uid) change.uid = old.uid;
  if (now->gid != old.gid) change.gid = old.gid;
  if (change.mode || change.uid || change.gid) CO_TRY(co_await tree.fs.setattr(ino, change));
  co_return Outcome<void>{};
}

Task<Outcome<void>> publish(Tree& tree, File draft, const Resource& target, bool exact) {
  const client::Caller& caller = tree.user.caller;
  const InodeId directory = target.parent->ino;
  if (!target.attr) {
    CO_TRY(co_await tree.fs.link(draft->attr.ino, directory, target.name(), caller));
    co_return Outcome<void>{};
  }
  // link() cannot replace a name, so the draft gets a spare name first. An append-only directory
  // would keep that name for good.
  CO_TRY(target.parent->protection.allowsChanging());
  // If the user may not replace every file of the directory, only the checked file may go.
  if (!exact) exact = (target.parent->mode & S_ISVTX) != 0 || !co_await tree.mayRemove(target);
  const std::string spare = kSparePrefix + std::to_string(draft->attr.ino.value);
  CO_TRY(co_await tree.fs.link(draft->attr.ino, directory, spare, caller));
  auto renamed = co_await tree.fs.rename(directory, spare, directory, target.name(), 0, caller, {},
                                         exact ? &*target.attr : nullptr);
  if (renamed) co_return Outcome<void>{};
  (void)co_await tree.fs.unlink(directory, spare, caller);
  if (renamed.error().code == Errc::kBusy) co_return refuse(412, renamed.error().message);
  co_return fail(renamed.error());
}

}  // namespace cairn::share

// DELETE, COPY and MOVE, which apply to a file or to a whole tree.
#include <unistd.h>

#include <cstdio>

#include "tools/gateway/dav/call.h"
#include "tools/gateway/share/draft.h"
#include "tools/gateway/share/removal.h"

namespace cairn::dav {

namespace {

// Copies or removes a tree. A copy treats failures as a removal does.
class Walk : public share::Removal {
 public:
  explicit Walk(Call& call)
      : Removal(call, [&call](const std::string& path) { call.locks.removeTree(path); }),
        call_(call) {}

  // Requires: the user may write `to`. If `to` exists, both are files.
  Task<Outcome<void>> copy(const Resource& from, Resource to, bool deep);
  [[nodiscard]] Reply reply(int success) const;

 private:
  Task<Outcome<void>> copyFile(const Resource& from, const Resource& to, std::string properties);

  Call& call_;
};

Reply Walk::reply(int success) const {
  if (failures_.empty()) return {success};
  std::string responses;
  for (const auto& [url, fault] : failures_)
    responses +=
        tag("response", tag("href", url) + statusXml(fault.status) + descriptionXml(fault));
  return xmlReply(207, document("multistatus", responses));
}

Task<Outcome<void>> Walk::copyFile(const Resource& from, const Resource& to,
                                   std::string properties) {
  auto source = co_await tree_.open(from);
  CO_TRY(source);
  const Attr& attr = (*source)->attr;
  auto draft = co_await makeDraft(tree_, to, attr.mode & 0777);
  CO_TRY(draft);
  for (uint64_t done = 0; done < attr.size;) {
    CO_TRY(call_.goOn());
    auto copied = co_await tree_.fs.copyRange((*source)->handle, done, (*draft)->handle, done,
                                              attr.size - done);
    CO_TRY(copied);
    if (*copied == 0) co_return fail(Errc::kBusy, "the source was truncated during the copy");
    done += *copied;
  }
  CO_TRY(co_await gateway::checkUnchanged(tree_.fs, attr));
  CO_TRY(co_await tree_.fs.fsync((*draft)->handle));
  if (to.attr) CO_TRY(co_await inherit(tree_, *draft, *to.attr));
  CO_TRY(co_await storeProperties(tree_, (*draft)->attr.ino, std::move(properties)));
  co_return co_await publish(tree_, *draft, to, call_.conditional());
}

Task<Outcome<void>> Walk::copy(const Resource& from, Resource to, bool deep) {
  auto properties = co_await tree_.attribute(from.attr->ino, kPropertiesXattr);
  CO_TRY(properties);
  if (!from.isDirectory()) co_return co_await copyFile(from, to, std::move(*properties));
  CO_TRY(co_await tree_.may(R_OK | X_OK, *from.attr, from.path));
  auto made = co_await tree_.fs.mkdir(to.parent->ino, to.name(),
                                      (from.attr->mode & 01777) | S_IRWXU, tree_.maker());
  CO_TRY(made);
  to.attr = *made;
  CO_TRY(co_await storeProperties(tree_, made->ino, std::move(*properties)));
  for (Tree::Page page; deep && !page.last && !givenUp();) {
    CO_TRY(co_await tree_.list(from, page));
    for (const Resource& entry : page.entries) {
      if (entry.served()) note(entry, co_await copy(entry, to.child(entry.name()), true));
      CO_TRY(call_.goOn());
    }
  }
  co_return Outcome<void>{};
}

// The two ends of a COPY or a MOVE.
struct Transfer {
  Resource from, to;
  bool deep;
  Claims::Guard claim;

  // A file replaces a file in one step. Any other destination must be deleted.
  [[nodiscard]] bool needsReplacement() const {
    return to.attr && (to.isDirectory() || from.isDirectory());
  }
  [[nodiscard]] int status() const { return to.attr ? 204 : 201; }
};

Task<Outcome<Transfer>> beginTransfer(Call& call, bool moves) {
  if (call.header("destination").empty())
    co_return refuse(400, "the header Destination is missing");
  auto path = parsePath(call.header("destination"), call.header("host"));
  CO_TRY(path);
  call.http.record().destination = *path;
  const std::string overwrite = gateway::lowerCase(call.header("overwrite"));
  if (!overwrite.empty() && overwrite != "t" && overwrite != "f")
    co_return refuse(400, "the header Overwrite must be T or F");
  if (overlap(*path, call.path))
    co_return refuse(403,
                     "the source and " + shown(*path) + " overlap; choose another destination");
  // A COPY claims its source too. Otherwise it could copy a tree that is half deleted.
  const std::string source = moves ? call.path : Claims::shallow(call.path);
  auto claim = co_await call.claims.take({*path, source});
  auto from = co_await call.target();
  CO_TRY(from);
  CO_TRY(from->exists());
  const bool deep = call.depth() == Depth::kInfinity;
  if (from->isDirectory() && !deep && (moves || call.depth() != Depth::kZero))
    co_return refuse(400, "the header Depth must be infinity, or 0 for COPY");
  auto to = co_await call.tree.find(*path);
  CO_TRY(to);
  if (to->attr && overwrite == "f")
    co_return refuse(412, shown(*path) + " exists; choose another name, or allow overwriting");
  Transfer transfer{*from, *to, deep, std::move(claim)};
  const bool removes = transfer.needsReplacement() || (moves && to->attr);
  CO_TRY(co_await (removes ? call.mayRemove(*to) : call.mayWrite(*to)));
  co_return transfer;
}

// The new content waits under this name until the destination is deleted. Clients see the name,
// because after a crash it can hold the only copy.
Resource replacementFor(Call& call, const Resource& to) {
  return {
      parentOf(to.path) + "/replacement-" + std::to_string(call.env.random.next()), {}, to.parent};
}

Task<Result<void>> renameTo(Call& call, const Resource& from, const Resource& to) {
  return call.tree.fs.rename(from.parent->ino, from.name(), to.parent->ino, to.name(),
                             to.attr ? 0 : RENAME_NOREPLACE, call.tree.user.caller, {},
                             to.attr ? &*to.attr : nullptr);
}

// Looks the path up again: another gateway may have moved the directory away, and must keep it.
Task<Outcome<void>> removePath(Call& call, const Resource& place) {
  auto victim = co_await call.tree.find(place.path);
  CO_TRY(victim);
  if (!victim->parent || victim->parent->ino != place.parent->ino)
    co_return refuse(409, shown(parentOf(place.path)) + " was moved meanwhile");
  Walk walk(call);
  if (victim->attr) CO_TRY(co_await walk.remove(*victim));
  co_return walk.firstFailure();
}

Task<Outcome<void>> checkUnmoved(Call& call, const Resource& resource) {
  auto stays = co_await call.tree.isInPlace(resource);
  CO_TRY(stays);
  if (!*stays) co_return refuse(409, shown(resource.path) + " was moved meanwhile");
  co_return Outcome<void>{};
}

Task<Outcome<Reply>> replaceWith(Call& call, const Resource& replacement, Resource to) {
  to.attr.reset();
  Outcome<void> done = co_await removePath(call, to);
  if (done) {
    auto renamed = co_await renameTo(call, replacement, to);
    if (renamed) co_return Reply{204};
    done = fail(renamed.error());
  }
  co_return refuse(409, "cannot replace " + shown(to.path) + " (" + done.error().message +
                            "); the new content is in " + shown(replacement.path));
}

}  // namespace

Task<Outcome<Reply>> deleteResource(Call& call) {
  const auto claim = co_await call.claims.take({call.path});
  auto target = co_await call.target();
  CO_TRY(target);
  CO_TRY(target->exists());
  if (target->isDirectory() && call.depth() != Depth::kInfinity)
    co_return refuse(400, "a directory is deleted with all its entries; send Depth: infinity");
  CO_TRY(co_await call.mayRemove(*target));
  Walk walk(call);
  CO_TRY(co_await walk.remove(*target, call.conditional()));
  co_return walk.reply(204);
}

Task<Outcome<Reply>> copyResource(Call& call) {
  auto transfer = co_await beginTransfer(call, false);
  CO_TRY(transfer);
  Resource from = transfer->from, to = transfer->to;
  Walk walk(call);
  if (!transfer->needsReplacement()) {
    CO_TRY(co_await walk.copy(from, to, transfer->deep));
    co_return walk.reply(transfer->status());
  }
  CO_TRY(co_await walk.mayRemoveAll(to));
  const Resource replacement = replacementFor(call, to);
  auto copied = co_await walk.copy(from, replacement, transfer->deep);
  if (copied) copied = walk.firstFailure();
  if (copied) co_return co_await replaceWith(call, replacement, to);
  if (!co_await removePath(call, replacement))
    copied.error().message += "; delete the partial copy " + shown(replacement.path);
  co_return fail(copied.error());
}

Task<Outcome<Reply>> moveResource(Call& call) {
  auto transfer = co_await beginTransfer(call, true);
  CO_TRY(transfer);
  Resource from = transfer->from, to = transfer->to;
  CO_TRY(co_await call.mayRemove(from));
  if (from.isDirectory() && from.parent->ino != to.parent->ino)  // as in rename(2)
    CO_TRY(co_await call.tree.may(W_OK, *from.attr, from.path));
  Walk walk(call);
  // For two links to one file, rename() would keep both names.
  if (to.attr && to.attr->ino == from.attr->ino && !from.isDirectory()) {
    CO_TRY(co_await walk.remove(from));
    co_return Reply{204};
  }
  const bool replaces = transfer->needsReplacement();
  if (replaces) {
    CO_TRY(co_await walk.mayRemoveAll(to));
    CO_TRY(co_await checkUnmoved(call, from));
    CO_TRY(co_await checkUnmoved(call, to));
  }
  const Resource moved = replaces ? replacementFor(call, to) : to;
  CO_TRY(co_await renameTo(call, from, moved));
  call.locks.removeTree(from.path);
  if (replaces) co_return co_await replaceWith(call, moved, to);
  co_return Reply{transfer->status()};
}

}  // namespace cairn::dav

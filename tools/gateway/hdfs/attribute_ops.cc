// Permissions, owners, times and extended attributes.
#include <sys/xattr.h>
#include <unistd.h>

#include "common/base/text.h"
#include "tools/gateway/hdfs/call.h"

namespace cairn::hdfs {

namespace {

Answer applyChange(Call& call, const Resource& target, client::AttrChange change) {
  change.caller = call.caller();
  CO_TRY(co_await call.tree.fs.setattr(target.attr->ino, change));
  co_return Reply{};
}

std::optional<client::AttrChange::Time> askedTime(const Request& request, const char* name) {
  const auto ms = request.number(name);
  if (!ms) return std::nullopt;
  return client::AttrChange::Time{.ns = static_cast<int64_t>(*ms) * kMillisecondNs};
}

// The other attributes control permissions, views and buckets.
Outcome<void> checkXattrName(const std::string& name) {
  if (name.starts_with("user.") && !name.starts_with("user.cairn.") && !name.contains('\0'))
    return {};
  return kAccessDenied("the name of an attribute must begin with user., but not with user.cairn.");
}

// The names that the request gives, or else all names.
Task<Outcome<std::vector<std::string>>> xattrNames(Call& call, const Resource& target) {
  CO_TRY(co_await call.tree.may(R_OK, *target.attr, target.path));
  std::vector<std::string> names;
  for (const auto& [parameter, name] : call.request.parameters) {
    if (parameter != "xattr.name" || std::ranges::count(names, name) != 0) continue;
    CO_TRY(checkXattrName(name));
    names.push_back(name);
  }
  if (!names.empty()) co_return names;
  auto all = co_await call.tree.fs.listxattr(target.attr->ino);
  CO_TRY(all);
  std::erase_if(*all, [](const std::string& name) { return !checkXattrName(name); });
  co_return *all;
}

Task<Outcome<InodeId>> xattrTarget(Call& call) {
  CO_TRY(checkXattrName(call.request.text("xattr.name")));
  auto target = co_await call.existing();
  CO_TRY(target);
  CO_TRY(co_await call.tree.mayWrite(*target));
  co_return target->attr->ino;
}

std::string encodedXattr(const Request& request, const std::string& value) {
  if (request.lists("encoding", "hex")) return "0x" + toHex(value);
  if (request.lists("encoding", "base64")) return "0s" + toBase64(value);
  return '"' + value + '"';
}

}  // namespace

Answer checkAccess(Call& call) {
  const std::string action = call.request.text("fsaction");
  if (action.size() != 3 || action.find_first_not_of("rwx-") != action.npos)
    co_return kIllegalArgument("fsaction must look like r-x");
  auto target = co_await call.existing();
  CO_TRY(target);
  if (action.contains('w')) {
    if (call.tree.user.readOnly) co_return kAccessDenied(call.tree.user.name + " may only read");
    CO_TRY(checkChangeable(*target));
  }
  const uint32_t rights = (action.contains('r') ? R_OK : 0) | (action.contains('w') ? W_OK : 0) |
                          (action.contains('x') ? X_OK : 0);
  CO_TRY(co_await call.tree.may(rights, *target->attr, target->path));
  co_return Reply{};
}

// Hadoop has no set-group-ID bit, so a directory keeps it.
Answer setPermission(Call& call) {
  auto target = co_await call.owned();
  CO_TRY(target);
  client::AttrChange change;
  change.mode = call.request.mode("permission").value_or(0755);
  if (target->isDirectory()) *change.mode |= target->attr->mode & S_ISGID;
  co_return co_await applyChange(call, *target, change);
}

Answer setOwner(Call& call) {
  const std::string owner = call.request.text("owner"), group = call.request.text("group");
  if (owner.empty() && group.empty()) co_return kIllegalArgument("give an owner or a group");
  auto target = co_await call.owned();
  CO_TRY(target);
  const bool root = call.caller().uid == 0;
  client::AttrChange change;
  change.clearSuid = !target->isDirectory();
  if (!owner.empty()) {
    auto uid = co_await call.owners.idOf(Owners::kUser, owner);
    CO_TRY(uid);
    if (!root && *uid != target->attr->uid)
      co_return kAccessDenied("only root may change the owner");
    if (root) change.uid = *uid;
  }
  if (!group.empty()) {
    auto gid = co_await call.owners.idOf(Owners::kGroup, group);
    CO_TRY(gid);
    if (!root && *gid != target->attr->gid && std::ranges::count(*call.tree.user.groups, *gid) == 0)
      co_return kAccessDenied(call.tree.user.name + " is not in the group " + quotedName(group));
    change.gid = *gid;
  }
  co_return co_await applyChange(call, *target, change);
}

Answer setTimes(Call& call) {
  auto target = co_await call.existing();
  CO_TRY(target);
  CO_TRY(checkChangeable(*target));
  if (!call.tree.owns(*target->attr)) CO_TRY(co_await call.tree.mayWrite(*target));
  client::AttrChange change;
  change.atime = askedTime(call.request, "accesstime");
  change.mtime = askedTime(call.request, "modificationtime");
  co_return co_await applyChange(call, *target, change);
}

// Changes nothing, because the pool decides the number of copies. Job submission calls it.
Answer setReplication(Call& call) {
  auto target = co_await call.tree.find(call.request.path);
  CO_TRY(target);
  co_return jsonReply("boolean", target->attr && !target->isDirectory());
}

Answer getXattrs(Call& call) {
  auto target = co_await call.existing();
  CO_TRY(target);
  auto names = co_await xattrNames(call, *target);
  CO_TRY(names);
  Json list = Json::array();
  for (const std::string& name : *names) {
    auto value = co_await call.tree.fs.getxattr(target->attr->ino, name);
    CO_TRY(value);
    list.push_back({{"name", name}, {"value", encodedXattr(call.request, *value)}});
  }
  co_return jsonReply("XAttrs", std::move(list));
}

Answer listXattrs(Call& call) {
  auto target = co_await call.existing();
  CO_TRY(target);
  auto names = co_await xattrNames(call, *target);
  CO_TRY(names);
  co_return jsonReply("XAttrNames", jsonText(*names));  // the protocol puts the list into a string
}

Answer setXattr(Call& call) {
  const Request& request = call.request;
  const auto value = parseXattrValue(request.text("xattr.value"));
  if (!value) co_return kIllegalArgument("xattr.value must be 0xHEX, 0sBASE64 or text");
  auto ino = co_await xattrTarget(call);
  CO_TRY(ino);
  const bool creates = request.lists("flag", "create");
  uint32_t flags = 0;
  if (creates != request.lists("flag", "replace")) flags = creates ? XATTR_CREATE : XATTR_REPLACE;
  auto set = co_await call.tree.fs.setxattr(*ino, request.text("xattr.name"), *value, flags, false,
                                            call.caller());
  if (!set && set.error().code == Errc::kExists) co_return kRefused("the attribute already exists");
  CO_TRY(set);
  co_return Reply{};
}

Answer removeXattr(Call& call) {
  auto ino = co_await xattrTarget(call);
  CO_TRY(ino);
  CO_TRY(co_await call.tree.fs.removexattr(*ino, call.request.text("xattr.name"), call.caller()));
  co_return Reply{};
}

}  // namespace cairn::hdfs

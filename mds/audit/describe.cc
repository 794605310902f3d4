#include "mds/audit/describe.h"

#include <sys/stat.h>

#include <cstdio>

#include "common/cluster/key_terms.h"
#include "mds/audit/fields.h"
#include "mds/audit/trail.h"
#include "mds/ops/acl.h"
#include "mds/ops/context.h"
#include "mds/state/keys.h"
#include "mds/state/versions.h"

namespace cairn::mds {
namespace {

constexpr size_t kDetailBytes = 8192;

std::string modeText(uint32_t mode) {
  char text[8];
  std::snprintf(text, sizeof text, "%04o", mode & 07777);
  return text;
}

void takeCaller(audit::Record& r, schema::Caller::Reader caller) {
  r.uid = caller.getUid();
  r.gid = caller.getGid();
  r.loginUid = caller.getLoginUid();
  r.pid = caller.getPid();
  r.process = nameOf(caller.getProcess());
}

// Fills in one record. Its `op` stays empty if the command is not recorded.
class Describer {
 public:
  Describer(State& state, audit::Record& record)
      : state_(state), names_(state.trail.names()), r_(record) {}

  Result<void> describe(schema::Command::Reader command) {
    using Kind = schema::Mutation::Which;
    r_.timeUs = command.getTimeNs() / 1000;
    r_.address = textOf(command.getAddress());
    r_.host = textOf(command.getCaller().getHost());
    takeCaller(r_, command.getCaller());
    nameKey(KeyId{command.getKey()});
    session(command.getSession());
    auto m = command.getMutation();
    switch (m.which()) {
      case Kind::MAKE:
        return make(m.getMake(), command.getBatched().getIno());
      case Kind::LINK:
        TRY(newName(m.getLink().getParent(), m.getLink().getName()));
        return byNumber("link", m.getLink().getIno());
      case Kind::REMOVE:
        if (m.getRemove().getExpired()) say("expired");
        return byName(m.getRemove().getDirectory() ? "rmdir" : "unlink", m.getRemove().getParent(),
                      m.getRemove().getName());
      case Kind::RENAME:
        return rename(m.getRename());
      case Kind::SETATTR:
        return setattr(m.getSetattr());
      case Kind::PROTECT:
        return protect(m.getProtect());
      case Kind::SETXATTR:
        return xattr("setxattr", m.getSetxattr().getIno(), nameOf(m.getSetxattr().getName()),
                     nameOf(m.getSetxattr().getValue()));
      case Kind::REMOVEXATTR:
        return xattr("removexattr", m.getRemovexattr().getIno(),
                     nameOf(m.getRemovexattr().getName()), "");
      case Kind::COMMIT_WRITE:
        if (m.getCommitWrite().getWriters().size() == 0) return {};
        return byNumber("write", m.getCommitWrite().getIno());
      case Kind::TRASH_RESTORE:
        return restored(m.getTrashRestore());
      case Kind::TRASH_PURGE:
        return purged(m.getTrashPurge());
      case Kind::AUDIT:
        return reported(m.getAudit());
      case Kind::SESSION_OPEN:
        r_.op = "mount";
        r_.session = state_.counters.nextSession;
        r_.host = textOf(m.getSessionOpen().getHost());
        r_.mount = textOf(m.getSessionOpen().getMount());
        r_.pid = m.getSessionOpen().getPid();
        return {};
      case Kind::SESSION_END:
        if (session(m.getSessionEnd().getSession())) r_.op = "unmount";
        if (m.getSessionEnd().getExpired()) say("expired");
        return {};
      case Kind::OSD_STATE:
        r_.op = "osd-state";
        for (auto osd : m.getOsdState())
          say("osd." + std::to_string(osd.getId()) + (osd.getUp() ? " up" : " down"));
        return {};
      case Kind::KEY_SET:
        r_.op = r_.address.empty() ? "key-expire" : "key-set";
        if (const ClientKey* key = state_.cluster.map.keys.find(KeyId{m.getKeySet().getId()}))
          say(keyTermsText(key->name, KeyTerms::read(m.getKeySet().getTerms())));
        return {};
      case Kind::OSDS_LOST:
      case Kind::OSD_MAINTENANCE:
      case Kind::CONFIG_UNSET:
      case Kind::MAP_LOST:
      case Kind::CHUNKS_LEAKED:
      case Kind::SET_LAYOUT:
      case Kind::WORM_SEAL:
      case Kind::SNAPSHOT_CREATE:
      case Kind::SNAPSHOT_REMOVE:
        return bySchema(m);
      default:
        // Requests from outside any session are administration.
        if (r_.address.empty() || r_.session != 0) return {};
        return bySchema(m);
    }
  }

 private:
  void say(const std::string& text) { r_.detail += (r_.detail.empty() ? "" : ", ") + text; }
  void sayChange(const char* what, uint64_t from, uint64_t to) {
    say(what + (" " + std::to_string(from)) + " -> " + std::to_string(to));
  }

  void nameKey(KeyId id) {
    if (const ClientKey* key = state_.cluster.map.keys.find(id)) r_.key = key->name;
  }

  bool session(uint64_t id) {
    auto found = state_.sessions.find(SessionId(id));
    if (found == state_.sessions.end()) return false;
    r_.session = id;
    r_.host = found->second.info.host;
    r_.mount = found->second.info.mount;
    nameKey(found->second.info.key);
    return true;
  }

  static Result<void> assign(std::string& to, Result<std::string> path) {
    TRY(path);
    to = std::move(*path);
    return {};
  }

  Result<void> byNumber(std::string_view op, uint64_t ino) {
    r_.op = op;
    r_.ino = ino;
    return assign(r_.path, names_.pathOf(InodeId(ino)));
  }

  Result<void> byName(std::string_view op, uint64_t parent, capnp::Data::Reader name) {
    auto entry = state_.dentry(InodeId(parent), nameOf(name));
    TRY(entry);
    r_.op = op;
    if (*entry) r_.ino = (*entry)->ino.value;
    return assign(r_.path, names_.pathOf(InodeId(parent), nameOf(name)));
  }

  Result<void> newName(uint64_t parent, capnp::Data::Reader name) {
    return assign(r_.newPath, names_.pathOf(InodeId(parent), nameOf(name)));
  }

  Result<void> bySchema(schema::Mutation::Reader m) {
    const CommandFields fields = fieldsOf(m);
    r_.op = fields.op;
    r_.detail = fields.detail;
    if (m.isOsdSet() && m.getOsdSet().getSetIn() && !m.getOsdSet().getIn())
      r_.detail += " in=false";
    return fields.ino == 0 ? Result<void>{} : byNumber(fields.op, fields.ino);
  }

  Result<void> make(schema::Make::Reader m, uint64_t reserved) {
    const uint32_t mode = m.getMode();
    r_.op = S_ISREG(mode)   ? "create"
            : S_ISDIR(mode) ? "mkdir"
            : S_ISLNK(mode) ? "symlink"
                            : "mknod";
    r_.ino = reserved != 0 ? reserved : state_.counters.nextInode;
    if (r_.uid == audit::kUnknownId) {
      r_.uid = m.getUid();
      r_.gid = m.getGid();
    }
    say(S_ISLNK(mode) ? "target " + std::string(nameOf(m.getTarget()))
                      : "mode " + modeText(mode & ~m.getUmask()));
    const std::string name =
        m.getUnnamed() ? "#" + std::to_string(r_.ino) : std::string(nameOf(m.getName()));
    return assign(r_.path, names_.pathOf(InodeId(m.getParent()), name));
  }

  Result<void> rename(schema::Rename::Reader m) {
    auto target = state_.dentry(InodeId(m.getNewParent()), nameOf(m.getNewName()));
    TRY(target);
    const bool exchange = (m.getFlags() & RENAME_EXCHANGE) != 0;
    if (*target)
      say((exchange ? "exchanged with #" : "replaces #") + std::to_string((*target)->ino.value));
    TRY(newName(m.getNewParent(), m.getNewName()));
    return byName("rename", m.getParent(), m.getName());
  }

  Result<void> restored(schema::TrashRestore::Reader m) {
    TRY(byName("trash-restore", m.getDir(), m.getName()));
    if (auto entry = state_.trash.entry({InodeId(m.getDir()), m.getId()}))
      r_.ino = entry->ino.value;
    return {};
  }

  Result<void> purged(schema::TrashPurge::Reader m) {
    for (uint64_t id : m.getIds())
      if (auto entry = state_.trash.entry({InodeId(m.getDir()), id}))
        say("#" + std::to_string(entry->ino.value));
    return byNumber("trash-purge", m.getVia());
  }

  Result<void> setattr(schema::Setattr::Reader m) {
    auto stored = state_.inode(InodeId(m.getIno()));
    TRY(stored);
    const Inode old = stored->value_or(Inode());
    auto time = [](bool now, int64_t ns) {
      return now ? "now" : "@" + std::to_string(ns / 1'000'000'000);
    };
    if (m.getSetUid()) sayChange("uid", old.uid, m.getUid());
    if (m.getSetGid()) sayChange("gid", old.gid, m.getGid());
    if (m.getSetSize()) sayChange("size", old.size, m.getSize());
    if (m.getSetMode()) say("mode " + modeText(old.mode) + " -> " + modeText(m.getMode()));
    if (m.getSetAtime()) say("atime " + time(m.getAtimeNow(), m.getAtimeNs()));
    if (m.getSetMtime()) say("mtime " + time(m.getMtimeNow(), m.getMtimeNs()));
    if (r_.detail.empty()) return {};
    return byNumber(m.getSetUid() || m.getSetGid() ? "chown"
                    : m.getSetSize()               ? "truncate"
                    : m.getSetMode()               ? "chmod"
                                                   : "utime",
                    m.getIno());
  }

  Result<void> protect(schema::Protect::Reader m) {
    auto stored = state_.inode(InodeId(m.getIno()));
    TRY(stored);
    say(std::string(stored->value_or(Inode()).protection.name()) + " -> " +
        std::string(Protection{m.getFlags()}.name()));
    return byNumber("chattr", m.getIno());
  }

  // Values are contents, and stay out of the trail. Access control lists are rights.
  Result<void> xattr(std::string_view op, uint64_t ino, std::string_view name,
                     std::string_view value) {
    if (name != ops::kAccessAcl && name != ops::kDefaultAcl) {
      r_.detail = name;
      return byNumber(op, ino);
    }
    const std::string key = keys::xattr(InodeId(ino), name);
    auto stored = state_.txn.get(key);
    TRY(stored);
    std::string old;
    if (*stored) {
      auto decoded = decodeXattr(key, **stored);
      TRY(decoded);
      old = decoded->value;
    }
    say((name == ops::kAccessAcl ? "access " : "default ") + aclText(old) + " -> " +
        aclText(value));
    return byNumber("setacl", ino);
  }

  Result<void> reported(schema::AuditChange::Reader m) {
    if (m.isWatch()) return byNumber(m.getWatch() ? "audit-watch" : "audit-unwatch", m.getIno());
    if (!m.isRead() && !m.isUnlinked()) return {};
    const InodeId ino(m.getIno());
    for (const auto& [number, snapshot] : state_.snapshots.all)
      if (snapshot.view == viewOf(ino)) say("in snapshot " + snapshot.name);
    TRY(byNumber(m.isRead() ? "read" : "unlink", liveOf(ino).value));
    TRY(pathInSnapshot(ino));
    const std::string_view below = nameOf(m.isRead() ? m.getRead() : m.getUnlinked());
    for (std::string* path : {&r_.path, &r_.newPath})
      if (!below.empty() && !path->empty()) path->append("/").append(below);
    return {};
  }

  // Replaces the live path by the path in the snapshot. A different live path becomes the new path,
  // so that a search finds the record under both.
  Result<void> pathInSnapshot(InodeId ino) {
    SnapshotPaths& paths = state_.trail.snapshotPaths();
    const Snapshot* snapshot = paths.snapshotOf(ino);
    if (snapshot == nullptr) return {};
    auto found = paths.pathsOf(*snapshot, liveOf(ino), state_.trail.watches());
    TRY(found);
    auto& [then, now] = *found;
    // If the old name is unknown, a live path below the same directory says more.
    const size_t nameAt = then.rfind('/') + 1;
    if (then.substr(nameAt) == "#" + std::to_string(r_.ino) &&
        r_.path.starts_with(then.substr(0, nameAt)))
      return {};
    if (!r_.path.starts_with('#')) now = r_.path;
    if (now != then && !now.starts_with('#')) r_.newPath = now;
    r_.path = then;
    return {};
  }

  State& state_;
  NameIndex& names_;
  audit::Record& r_;
};

}  // namespace

Result<std::vector<audit::Record>> describeCommand(State& state, schema::Command::Reader command) {
  std::vector<audit::Record> records;
  if (!state.trail.on()) return records;
  audit::Record record;
  TRY(Describer(state, record).describe(command));
  if (record.detail.size() > kDetailBytes) record.detail.replace(kDetailBytes, SIZE_MAX, "...");
  if (auto m = command.getMutation(); m.isCommitWrite()) {
    for (auto writer : m.getCommitWrite().getWriters())
      takeCaller(records.emplace_back(record), writer);
  } else if (!record.op.empty()) {
    records.push_back(std::move(record));
  }
  return records;
}

void recordOutcome(State& state, std::vector<audit::Record> records, Errc outcome) {
  if (Error(outcome).retryable()) return;
  for (audit::Record& record : records) {
    record.outcome = outcome;
    if (record.ino == state.counters.nextInode) record.ino = 0;  // the inode was not made
    state.trail.append(std::move(record));
  }
}

}  // namespace cairn::mds

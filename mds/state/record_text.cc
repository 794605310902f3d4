#include "mds/state/record_text.h"

#include <iomanip>
#include <sstream>

#include "mds/quota/owner_table.h"
#include "mds/quota/table.h"
#include "mds/state/keys.h"
#include "mds/state/record_check.h"
#include "mds/state/records.h"
#include "mds/trash/table.h"

namespace cairn::mds {
namespace {

std::string inHex(std::string_view bytes) {
  std::ostringstream out;
  out << std::hex << std::setfill('0');
  for (char c : bytes) out << std::setw(2) << unsigned{static_cast<uint8_t>(c)};
  return out.str();
}

// Names may hold any byte, and a record stays one line.
std::string inQuotes(std::string_view bytes) {
  std::string out = "\"";
  for (char c : bytes)
    out +=
        c >= ' ' && c <= '~' && c != '"' && c != '\\' ? std::string(1, c) : "\\x" + inHex({&c, 1});
  return out + "\"";
}

std::string nameInKey(std::string_view key, size_t offset) {
  return inQuotes(key.substr(std::min(offset, key.size())));
}

void show(std::ostream& out, std::string_view, const Inode& i) {
  out << "inode " << i.ino.value << " mode=" << std::oct << i.mode << std::dec
      << " nlink=" << i.nlink << " uid=" << i.uid << " gid=" << i.gid << " size=" << i.size
      << " mtime_ns=" << i.mtimeNs << " parent=" << i.parent.value << " pool=" << i.pool.value
      << " chunks=" << i.chunkCount << " since=" << i.since << " seen=" << i.seen;
  for (InodeId dir : i.linkDirs) out << " link_dir=" << dir.value;
  if (i.realm) out << " realm=" << i.realm.value;
  if (i.quota) out << " quota=" << i.quota.value;
  if (i.scope) out << " scope=" << i.scope.value;
  if (i.protection.any()) out << " " << i.protection.name();
  if (i.worm) out << " worm=" << i.worm.value << (i.pinned ? " pinned" : "");
  if (i.protection.sealed()) out << " sealed_until_ns=" << i.protection.sealedUntilNs;
  if (i.isSymlink()) out << " target=" << inQuotes(i.target);
}

void show(std::ostream& out, std::string_view key, const DentryRecord& d) {
  out << "dentry " << keys::be64(key, 1) << " " << nameInKey(key, 17) << " inode=" << d.ino.value
      << " since=" << d.since;
}

void show(std::ostream& out, std::string_view key, const XattrRecord& x) {
  out << "xattr " << keys::be64(key, 1) << " " << nameInKey(key, 9)
      << " value=" << inQuotes(x.value) << " since=" << x.since;
}

void show(std::ostream& out, std::string_view key, const ChunkRecord& c) {
  if (key[0] == keys::kGarbage)
    out << "garbage " << keys::be64(key, 1);
  else
    out << "chunk " << keys::be64(key, 1) << " " << keys::be32(key, 9);
  out << " id=" << c.id.value << " pool=" << c.pool.value << " written=" << c.written;
  if (c.spare) out << " spare=" << c.spare.value;
  if (c.first) out << " first=" << c.first.value;
}

void show(std::ostream& out, std::string_view, const Snapshot& s) {
  out << "snapshot " << s.number << " name=" << inQuotes(s.name) << " inode=" << s.source.value
      << " view=" << s.view << " bound=" << s.bound << " removed=" << s.removed;
  if (s.isOfFile()) out << " directory=" << s.fileDir.value << " file=" << inQuotes(s.file);
}

void show(std::ostream& out, std::string_view, const SessionInfo& s) {
  out << "session " << s.id.value << " host=" << inQuotes(s.host) << " mount=" << inQuotes(s.mount)
      << " pid=" << s.pid;
  if (s.batches()) out << " reserved=" << s.reservedFrom.value << ".." << s.reservedTo.value;
}

void show(std::ostream& out, std::string_view, const Counters& c) {
  out << "counters applied=" << c.applied.value << " inodes=" << c.counts.inodes
      << " chunks=" << c.counts.chunks << " garbage=" << c.counts.garbage
      << " next_inode=" << c.nextInode << " next_chunk=" << c.nextChunk;
}

void showMeters(std::ostream& out, const QuotaAccount& q) {
  for (const auto& [name, m] : {std::pair{"bytes", q.bytes}, {"inodes", q.inodes}})
    out << " " << name << "=" << saturated(m.used) << " soft_" << name << "=" << m.soft << " hard_"
        << name << "=" << m.hard;
}

void show(std::ostream& out, std::string_view, const Quota& q) {
  out << "quota " << q.dir.value << " outer=" << q.outer.value << " removed=" << q.removed;
  showMeters(out, q);
  if (!q.ownLimits) out << " follows_default";
  if (q.isScope) out << " scope";
  if (q.subdirs) showMeters(out << " subdirs:", *q.subdirs);
}

void show(std::ostream& out, std::string_view, const OwnerQuota& q) {
  out << "owner " << q.id.owner.text() << " own_limits=" << q.ownLimits;
  if (q.id.scope) out << " scope=" << q.id.scope.value;
  showMeters(out, q);
}

void show(std::ostream& out, std::string_view, const UncountedInodes& range) {
  out << "uncounted from=" << range.from << " to=" << range.to;
}

void show(std::ostream& out, std::string_view, const TrashBin& b) {
  out << "bin " << b.dir.value << " " << b.stateText() << " keep_s=" << b.keepSec
      << " max_bytes=" << b.maxBytes << " entries=" << b.entries << " bytes=" << b.bytes;
}

void show(std::ostream& out, std::string_view, const TrashEntry& e) {
  out << "trash " << e.ref.dir.value << " " << inQuotes(e.name) << " id=" << e.ref.id
      << " inode=" << e.ino.value << " bin=" << e.bin.value << " time_ns=" << e.timeNs;
}

template <class Record>
Result<std::string> lineOf(std::string_view key, const Result<Record>& record) {
  if (!record) return fail(record.error());
  std::ostringstream out;
  show(out, key, *record);
  return out.str();
}

// Vi, Vd, Vx, Vc or Vz, an inode, and the number of a snapshot.
bool isOldVersion(std::string_view key) {
  return key.size() >= 18 && key[0] == keys::kVersion && std::string_view("idxcz").contains(key[1]);
}

}  // namespace

Result<std::string> recordText(std::string_view key, std::string_view value) {
  if (isOldVersion(key)) {
    auto text = recordText(keys::versioned(key), value);
    TRY(text);
    return "version " + std::to_string(keys::lastOf(key)) + " " + *text;
  }
  if (key == keys::counters()) return lineOf(key, decodeCounters(key, value));
  if (key.starts_with(keys::snapshots())) return lineOf(key, decodeSnapshot(key, value));
  if (key.starts_with(keys::quotas())) return lineOf(key, decodeQuota(key, value));
  if (key.starts_with(keys::ownerQuotas())) return lineOf(key, decodeOwnerQuota(key, value));
  if (key == keys::uncountedInodes()) return lineOf(key, decodeUncounted(key, value));
  if (key.starts_with(keys::trashBins())) return lineOf(key, decodeTrashBin(key, value));
  if (key.starts_with(keys::trashEntries())) return lineOf(key, decodeTrashEntry(key, value));
  switch (key.empty() ? '\0' : key[0]) {
    case keys::kInode:
      return lineOf(key, decodeInode(key, value));
    case keys::kDentry:
      return lineOf(key, decodeDentry(key, value));
    case keys::kXattr:
      return lineOf(key, decodeXattr(key, value));
    case keys::kChunk:
    case keys::kGarbage:
      return lineOf(key, decodeChunk(key, value));
    case keys::kSession:
      return lineOf(key, decodeSession(key, value));
    default:
      TRY(checkRecord(key, value));
      return "record " + keys::text(key) + " value=" + inHex(value);
  }
}

}  // namespace cairn::mds

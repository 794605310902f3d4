// The read-only queries of the state machine.
#include <algorithm>

#include "mds/expiry/rules.h"
#include "mds/readonly/records.h"
#include "mds/state/dir_settings.h"
#include "mds/state/keys.h"
#include "mds/state/machine.h"
#include "mds/state/versions.h"
#include "mds/tiering/records.h"
#include "mds/worm/records.h"

namespace cairn::mds {

Result<Inode> Machine::inode(InodeId ino) {
  if (viewOf(ino) != 0) return viewed(ino);
  auto inode = state_.inode(ino);
  TRY(inode);
  if (!*inode) return fail(Errc::kStale);
  return std::move(**inode);
}

Result<Inode> Machine::lookup(InodeId parent, std::string_view name) {
  auto dir = inode(parent);
  TRY(dir);
  if (name == ".") return dir;  // of files too: the kernel asks for it when it opens a file handle
  if (!dir->isDirectory()) return fail(Errc::kNotDirectory);
  if (name.size() > kMaxNameBytes) return fail(Errc::kNameTooLong);
  if (name == "..") return inode(dir->parent);
  if (viewOf(parent) != 0) return viewedLookup(parent, name);
  auto entry = state_.dentry(parent, name);
  TRY(entry);
  if (!*entry && name == kSnapshotsName && dir->nlink != 0)
    return viewed(inView(kListView, parent));
  if (!*entry) return fail(Errc::kNotFound);
  auto found = state_.inode((*entry)->ino);
  TRY(found);
  if (!*found)
    return fail(Errc::kCorrupt, "an entry of directory " + std::to_string(parent.value) +
                                    " names inode " + std::to_string((*entry)->ino.value) +
                                    ", which does not exist");
  return std::move(**found);
}

Result<std::vector<Dentry>> Machine::readdir(InodeId ino, uint64_t cookie, size_t limit) {
  auto dir = inode(ino);
  TRY(dir);
  if (!dir->isDirectory()) return fail(Errc::kNotDirectory);
  std::vector<Dentry> out;
  // A removed directory that is still open has no entries, not even these two.
  if (limit == 0 || dir->nlink == 0) return out;
  constexpr uint8_t kTypeDirectory = 4;  // DT_DIR
  if (cookie < kCookieDot) out.push_back({".", ino, kTypeDirectory, kCookieDot});
  if (cookie < kCookieDotDot && out.size() < limit)
    out.push_back({"..", dir->parent, kTypeDirectory, kCookieDotDot});
  if (out.size() == limit || cookie >= kLastCookie) return out;
  if (viewOf(ino) != 0) {
    auto rest = viewedReaddir(*dir, std::max(cookie, kCookieDotDot), limit - out.size());
    TRY(rest);
    out.insert(out.end(), rest->begin(), rest->end());
    return out;
  }

  // Stopping at the last entry saves the iterator from stepping over the deleted keys after it.
  if (dir->size == 0) return out;
  const uint64_t most = out.size() + dir->size;
  const uint64_t from = std::max(cookie, kCookieDotDot) + 1;
  const std::string prefix = keys::dentries(ino);
  Result<void> failure;
  TRY(state_.txn.scan(prefix, keys::dentriesFrom(ino, from),
                      [&](std::string_view key, std::string_view value) {
                        uint64_t at = keys::be64(key, 9);
                        // Return names that share a cookie together, because the reader resumes
                        // after that cookie.
                        if (out.size() >= limit && out.back().cookie != at) return false;
                        auto entry = decodeDentry(key, value);
                        if (!entry) {
                          failure = fail(std::move(entry).error());
                          return false;
                        }
                        out.push_back({std::string(key.substr(17)), entry->ino, entry->type, at});
                        return out.size() < most;
                      }));
  TRY(failure);
  return out;
}

Result<std::string> Machine::getxattr(InodeId ino, std::string_view name) {
  auto found = inode(ino);
  TRY(found);
  if (found->xattrCount == 0) return fail(Errc::kNoAttribute);
  const auto key = keys::xattr(liveOf(ino), name);
  uint64_t number = UINT64_MAX;  // now
  if (viewOf(ino) != 0) {
    auto snapshot = snapshotIn(ino);
    TRY(snapshot);
    number = (*snapshot)->number;
  }
  auto value = viewOf(ino) != 0 ? state_.recordAt(key, number) : state_.txn.get(key);
  TRY(value);
  if (!*value) return fail(Errc::kNoAttribute);
  auto xattr = decodeXattr(key, **value);
  TRY(xattr);
  if (xattr->since >= number) return fail(Errc::kNoAttribute);
  return std::move(xattr->value);
}

Result<std::vector<std::string>> Machine::listxattr(InodeId ino) {
  auto found = inode(ino);
  TRY(found);
  if (found->xattrCount == 0) return std::vector<std::string>();
  if (viewOf(ino) != 0) {
    auto snapshot = snapshotIn(ino);
    TRY(snapshot);
    return state_.xattrNamesAt(liveOf(ino), (*snapshot)->number);
  }
  return state_.xattrNames(ino, found->xattrCount);
}

Result<std::vector<Chunk>> Machine::chunks(InodeId ino, uint32_t first, uint32_t count) {
  auto file = inode(ino);
  TRY(file);
  if (file->chunkCount == 0 || first >= kMaxChunkIndex) return std::vector<Chunk>();
  const uint32_t end = first + std::min(count, kMaxChunkIndex - first);
  Result<std::vector<Chunk>> records;
  if (viewOf(ino) != 0) {
    auto snapshot = snapshotIn(ino);
    TRY(snapshot);
    records = state_.chunksAt(liveOf(ino), (*snapshot)->number, first, end);
  } else {
    records = state_.chunkRecords(ino, first, end, count);
    auto newest = state_.newestOf(ino);
    TRY(newest);
    if (records)
      for (Chunk& c : *records) c.frozen = c.birth().value < state_.snapshots.bound(*newest);
  }
  TRY(records);
  std::erase_if(*records, [&](const Chunk& c) { return file->condemns(c.index, c.id); });
  return records;
}

Result<std::vector<FileChunk>> Machine::fileChunks(InodeId ino, uint32_t index, size_t limit) {
  std::vector<FileChunk> out;
  if (limit == 0) return out;
  Result<void> failure;
  const std::string last = keys::chunk(ino, index);
  TRY(state_.txn.scan(
      std::string(1, keys::kChunk), last, [&](std::string_view key, std::string_view value) {
        if (key == last) return true;
        auto chunk = decodeChunk(key, value);
        if (!chunk) {
          failure = fail(std::move(chunk).error());
          return false;
        }
        const InodeId file(keys::be64(key, 1));
        const uint32_t at = keys::be32(key, 9);
        out.push_back({file, {at, chunk->id, chunk->pool, chunk->written, false, {}}});
        if (chunk->spare) out.push_back({file, {at, chunk->spare, chunk->pool, false, false, {}}});
        return out.size() < limit;
      }));
  TRY(failure);
  return out;
}

// All versions of one (inode, index) are listed together, because a purge can move them within that
// key range.
Result<std::vector<FileChunk>> Machine::keptChunks(InodeId ino, uint32_t index, size_t limit) {
  std::vector<FileChunk> out;
  if (limit == 0) return out;
  Result<void> failure;
  const std::string after = keys::versions(keys::chunk(ino, index));
  TRY(state_.txn.scan(
      keys::versions(std::string(1, keys::kChunk)), after,
      [&](std::string_view key, std::string_view value) {
        const InodeId file(keys::be64(key, 2));
        const uint32_t at = keys::be32(key, 10);
        if (key.starts_with(after)) return true;
        if (out.size() >= limit && (out.back().ino != file || out.back().chunk.index != at))
          return false;
        auto chunk = decodeChunk(key, value);
        if (!chunk) {
          failure = fail(std::move(chunk).error());
          return false;
        }
        const Snapshot& newest = state_.snapshots.all.at(keys::lastOf(key));
        out.push_back({file, {at, chunk->id, chunk->pool, chunk->written, true, {}}, newest.view});
        return true;
      }));
  TRY(failure);
  return out;
}

Result<std::vector<Garbage>> Machine::garbage(uint64_t after, size_t limit) {
  std::vector<Garbage> out;
  if (limit == 0 || state_.counters.counts.garbage == 0) return out;
  if (after >= state_.counters.nextGarbage) return out;
  const bool fromStart = after < garbageFrom_;
  const std::string prefix(1, keys::kGarbage);
  Result<void> failure;
  TRY(state_.txn.scan(prefix, keys::garbage(fromStart ? garbageFrom_ : after + 1),
                      [&](std::string_view key, std::string_view value) {
                        auto record = decodeChunk(key, value);
                        if (!record) {
                          failure = fail(std::move(record).error());
                          return false;
                        }
                        out.push_back({keys::be64(key, 1), record->id, record->pool});
                        return out.size() < limit;
                      }));
  TRY(failure);
  if (fromStart) garbageFrom_ = out.empty() ? state_.counters.nextGarbage : out.front().id;
  return out;
}

Result<std::vector<Orphan>> Machine::orphans(InodeId after, size_t limit) {
  std::vector<Orphan> out;
  for (auto it = state_.orphans.upper_bound(after); it != state_.orphans.end(); ++it) {
    if (out.size() == limit) break;
    out.push_back({it->first, it->second, state_.condemned.contains(it->first)});
  }
  return out;
}

Result<void> Machine::settingsOf(schema::SettingsOf::Reader request,
                                 schema::MdsReply::Builder reply) {
  return listSettings(state_, request, reply);
}

ReadOnlyRecords Machine::readOnly() {
  return ReadOnlyRecords(state_);
}

ExpiryRules Machine::expiry() {
  return ExpiryRules(state_);
}

WormRecords Machine::worm() {
  return WormRecords(state_);
}

TierRecords Machine::tiering() {
  return TierRecords(state_);
}

std::vector<SessionInfo> Machine::sessions() {
  std::vector<SessionInfo> out;
  out.reserve(state_.sessions.size());
  for (const auto& [id, session] : state_.sessions) out.push_back(session.info);
  return out;
}

const SessionInfo* Machine::session(SessionId id) const {
  const auto found = state_.sessions.find(id);
  return found == state_.sessions.end() ? nullptr : &found->second.info;
}

bool Machine::mayBeCreated(InodeId ino) const {
  return ino.value >= state_.counters.nextInode ||
         std::ranges::any_of(state_.sessions,
                             [ino](const auto& s) { return s.second.info.reserves(ino); });
}

bool Machine::remembers(SessionId session, uint64_t seq) const {
  auto it = state_.sessions.find(session);
  return it != state_.sessions.end() && it->second.remembered.contains(seq);
}

// A scan would also step over all deleted replies, and block a new leader for too long.
Result<void> Machine::answers(const VisitAnswer& visit) {
  for (const auto& [id, session] : state_.sessions) {
    for (uint64_t seq : session.remembered) {
      auto answer = storedAnswer(id, seq);
      TRY(answer);
      visit(id, seq, *answer);
    }
  }
  return {};
}

Result<Applied> Machine::storedAnswer(SessionId session, uint64_t seq) {
  const auto key = keys::reply(session, seq);
  auto value = state_.txn.get(key);
  TRY(value);
  if (!*value) return fail(Errc::kCorrupt, "record " + keys::text(key) + " is missing");
  auto reply = decodeReply(key, **value);
  TRY(reply);
  return std::move(reply->applied);
}

}  // namespace cairn::mds

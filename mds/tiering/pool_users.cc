// Finds the records that name a pool (README.md, "Migration"). There is no index by pool, so the
// search reads all records of one kind, a page at a time.
#include "mds/state/keys.h"
#include "mds/state/state.h"
#include "mds/tiering/listing.h"
#include "mds/tiering/records.h"

namespace cairn::mds {
namespace {

class UsersPage {
 public:
  UsersPage(State& state, schema::TierRequest::Users::Reader args,
            schema::TierReply::Users::Builder out)
      : state_(state),
        pool_(args.getPool()),
        cursor_(args.getCursor().begin(), args.getCursor().end()),
        out_(out) {}

  Result<void> layouts() {
    std::vector<uint64_t> found;
    TRY(scan(std::string(1, keys::kInode), [&](auto key, auto value) -> Result<void> {
      auto inode = decodeInode(key, value);
      TRY(inode);
      if (inode->pool == pool_) found.push_back(inode->ino.value);
      if (found.size() == tiering::kInodesPerReplacement) reads_ = kReads;
      return {};
    }));
    out_.setLayouts(kj::arrayPtr(std::as_const(found).data(), found.size()));
    return {};
  }

  Result<void> files() {
    Files found;
    TRY(scan(std::string(1, keys::kChunk), [&](auto key, auto value) -> Result<void> {
      auto chunk = decodeChunk(key, value);
      TRY(chunk);
      if (chunk->pool != pool_) return {};
      const InodeId ino(keys::be64(key, 1));
      const uint32_t index = keys::be32(key, 9);
      if (found.empty() || found.back().first.ino != ino) {
        ++reads_;
        auto file = state_.inode(ino);
        TRY(file);
        if (!*file) return fail(Errc::kCorrupt, "record " + keys::text(key) + " has no inode");
        found.emplace_back().first = std::move(**file);
      }
      auto& [file, chunks] = found.back();
      if (!isBeingFreed(file) && !file.condemns(index, chunk->id))
        chunks.push_back({index, chunk->id, pool_, chunk->written});
      return {};
    }));
    std::erase_if(found, [](const auto& file) { return file.second.empty(); });
    write(found);
    return {};
  }

  // With `listChunks`, the page has the chunks in place of the snapshots that hold them.
  Result<void> snapshots(bool listChunks) {
    Files found;
    std::set<uint64_t> holders;
    const std::string prefix = keys::versions(std::string(1, keys::kChunk));
    TRY(scan(prefix, [&](auto key, auto value) -> Result<void> {
      auto chunk = decodeChunk(key, value);
      TRY(chunk);
      if (chunk->pool != pool_) return {};
      const InodeId ino(keys::be64(key, prefix.size()));
      // Follows the version from snapshot to snapshot, as their purges would hand it on. Behind
      // kReads removed snapshots, a holder is found only once some of them are purged.
      const size_t limit = reads_ + kReads;
      bool held = false;
      for (uint64_t n = keys::lastOf(key);
           reads_ < limit && chunk->birth().value < state_.snapshots.bound(n); ++reads_) {
        if (!state_.snapshots.all.at(n).removed) {
          held = true;
          if (listChunks || holders.size() == tiering::kMaxNamedSnapshots) break;
          holders.insert(n);
        }
        auto older = state_.newestBefore(ino, n);
        TRY(older);
        n = *older;
      }
      if (held) out_.setHeldChunks(out_.getHeldChunks() + 1);
      if (!held || !listChunks) return {};
      if (found.empty() || found.back().first.ino != ino) {
        ++reads_;  // keeps the reply as small as that of files()
        found.emplace_back().first.ino = ino;
      }
      found.back().second.push_back(
          {keys::be32(key, prefix.size() + 8), chunk->id, pool_, chunk->written});
      return {};
    }));
    write(found);
    auto number = holders.begin();
    for (auto entry : out_.initSnapshots(static_cast<uint32_t>(holders.size()))) {
      const Snapshot& snapshot = state_.snapshots.all.at(*number++);
      entry.setDirectory(snapshot.home().value);
      entry.setName(kj::arrayPtr(snapshot.name.data(), snapshot.name.size()).asBytes());
    }
    return {};
  }

 private:
  // Records read for one page; its last chunk may add as many. Other requests wait meanwhile.
  static constexpr size_t kReads = 1024;

  using Files = std::vector<std::pair<Inode, std::vector<Chunk>>>;
  void write(const Files& found) {
    auto entries = out_.initFiles(static_cast<uint32_t>(found.size()));
    for (uint32_t i = 0; i < entries.size(); ++i) {
      const auto& [file, chunks] = found[i];
      writeTierEntry(file, entries[i]);
      auto list = entries[i].initChunks(static_cast<uint32_t>(chunks.size()));
      for (uint32_t k = 0; k < list.size(); ++k) writeChunkRef(chunks[k], list[k]);
    }
  }

  [[nodiscard]] bool isBeingFreed(const Inode& file) const {
    if (file.nlink != 0 || file.trashNames != 0) return false;
    const auto orphan = state_.orphans.find(file.ino);
    return orphan == state_.orphans.end() || orphan->second.empty();
  }

  // A cursor is the key of a page's first record, without `prefix`.
  Result<void> scan(const std::string& prefix,
                    const std::function<Result<void>(std::string_view, std::string_view)>& visit) {
    Result<void> outcome;
    TRY(state_.txn.scan(prefix, prefix + cursor_,
                        [&](std::string_view key, std::string_view value) {
                          if (reads_++ >= kReads) {
                            key.remove_prefix(prefix.size());
                            out_.setCursor(kj::arrayPtr(key.data(), key.size()).asBytes());
                            return false;
                          }
                          outcome = visit(key, value);
                          return outcome.has_value();
                        }));
    return outcome;
  }

  State& state_;
  const PoolId pool_;
  const std::string cursor_;
  schema::TierReply::Users::Builder out_;
  size_t reads_ = 0;
};

}  // namespace

Result<void> TierRecords::usersOfPool(schema::TierRequest::Users::Reader args,
                                      schema::TierReply::Users::Builder out) {
  using Kind = schema::TierRequest::Users::Kind;
  const auto found = state_.poolUse.find(PoolId(args.getPool()));
  const PoolUse use = found == state_.poolUse.end() ? PoolUse() : found->second;
  out.setLayoutCount(use.inodes);
  out.setChunkCount(use.chunks + use.garbage);
  UsersPage page(state_, args, out);
  switch (args.getKind()) {
    case Kind::NONE:
      return {};
    case Kind::LAYOUTS:
      return use.inodes == 0 ? Result<void>{} : page.layouts();
    case Kind::FILES:
      return use.chunks == 0 ? Result<void>{} : page.files();
    case Kind::SNAPSHOTS:
    case Kind::KEPT:
      return use.chunks == 0 ? Result<void>{} : page.snapshots(args.getKind() == Kind::KEPT);
  }
  return fail(Errc::kNotSupported, "this metadata server does not know that search");
}

}  // namespace cairn::mds

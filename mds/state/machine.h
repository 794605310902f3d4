// Implements StateMachine on a Kv. Commands that are applied together share one transaction, and
// each command has its own OpContext (mds/ops/context.h). Private to mds/state.
#pragma once

#include "mds/state/state.h"

namespace cairn::mds {

class Machine final : public StateMachine {
 public:
  Machine(std::unique_ptr<Kv> kv, const StateOptions& options);
  Result<void> load() { return state_.load(); }

  Result<bool> upgrade() override;

  [[nodiscard]] LogIndex applied() const override { return state_.counters.applied; }
  [[nodiscard]] CommandMark mark() const override {
    return {applied(), state_.counters.lastRandom};
  }
  Result<std::vector<Applied>> apply(LogIndex first,
                                     std::span<const schema::Command::Reader> commands) override;
  Result<void> writeBack() override;
  Task<Result<void>> sync() override;
  const std::optional<Error>& failure() const override { return state_.txn.failure(); }

  Result<Inode> inode(InodeId ino) override;
  Result<Inode> lookup(InodeId parent, std::string_view name) override;
  Result<std::vector<Dentry>> readdir(InodeId dir, uint64_t cookie, size_t limit) override;
  Result<std::string> getxattr(InodeId ino, std::string_view name) override;
  Result<std::vector<std::string>> listxattr(InodeId ino) override;
  Result<std::vector<Chunk>> chunks(InodeId ino, uint32_t first, uint32_t count) override;
  Result<std::vector<Garbage>> garbage(uint64_t after, size_t limit) override;
  [[nodiscard]] uint64_t nextGarbage() const override { return state_.counters.nextGarbage; }
  Result<std::vector<Orphan>> orphans(InodeId after, size_t limit) override;
  std::vector<SessionInfo> sessions() override;
  [[nodiscard]] const SessionInfo* session(SessionId id) const override;
  [[nodiscard]] bool hasSnapshots(InodeId dir) const override {
    return state_.snapshots.shownOf(dir);
  }
  [[nodiscard]] std::vector<Snapshot> snapshots() const override;
  [[nodiscard]] const std::map<InodeId, Schedule>& schedules() const override {
    return state_.schedules;
  }
  [[nodiscard]] bool parentsFilled() const override { return state_.parentsFilled; }
  [[nodiscard]] bool linkDirsFilled() const override { return state_.counters.linkDirsFilled; }
  Result<std::vector<Chunk>> onlyHeldBy(uint64_t number, LogIndex& after, size_t limit) override;
  Result<ChangedDirectories> changedDirectories(InodeId before, InodeId after,
                                                ChangedDirectories::Cursor from,
                                                size_t limit) override;
  Result<uint64_t> versionsKept(uint64_t number, uint64_t limit) override;
  Result<std::vector<Snapshot>> snapshotsOf(InodeId ino) override;
  Result<bool> maybeBelow(InodeId ino, InodeId dir) override;
  Result<bool> holdsFrozen(InodeId file) override;
  [[nodiscard]] bool remembers(SessionId session, uint64_t seq) const override;
  Result<void> answers(const VisitAnswer& visit) override;
  [[nodiscard]] const ClusterMap& map() const override { return state_.cluster.map; }
  [[nodiscard]] std::vector<std::pair<PoolId, PgIndex>> groupsOf(OsdId osd) const override;
  Result<ClusterMap> plan(schema::Plan::Reader changes) override;
  [[nodiscard]] MapEpoch fenceEpoch() const override { return state_.cluster.fenceEpoch; }
  [[nodiscard]] Counts counts() const override { return state_.counters.counts; }
  std::map<PoolId, uint64_t> poolChunks() override {
    std::map<PoolId, uint64_t> chunks;
    for (const auto& [pool, use] : state_.poolUse) chunks[pool] = use.chunks;
    return chunks;
  }
  TierRecords tiering() override;
  ExpiryRules expiry() override;
  WormRecords worm() override;
  ReadOnlyRecords readOnly() override;
  Result<void> settingsOf(schema::SettingsOf::Reader request,
                          schema::MdsReply::Builder reply) override;
  Result<StoredSettings> settings() override { return loadSettings(state_.txn); }
  AuditTrail& trail() override { return state_.trail; }
  QuotaTable& quotas() override { return state_.quotas; }
  const OwnerTable& owners() const override { return state_.owners; }
  TrashTable& trash() override { return state_.trash; }
  std::vector<std::string> verify() override;
  Result<std::vector<FileChunk>> fileChunks(InodeId ino, uint32_t index, size_t limit) override;
  void observeInodes(std::function<void(const Inode&)> observer) override {
    state_.inodeObserver = std::move(observer);
  }
  [[nodiscard]] bool mapLost() const override { return state_.cluster.mapLost; }
  Result<MapEpoch> restoredGroupsEpoch() override { return state_.restoredGroupsEpoch(); }
  Result<std::unique_ptr<KvIterator>> records() override;
  Result<IntervalSet> foreignChunks() override { return state_.foreignChunks(); }
  Result<uint64_t> progressOf(OsdId id) override { return state_.progressOf(id); }
  Result<DeviceLabels> devicesOf(OsdId id) override { return loadDeviceLabels(state_.txn, id); }
  Result<std::vector<HistoryEvent>> history(uint64_t after, size_t limit) override {
    TRY(writeBack());
    return loadHistory(*kv_, after, limit);
  }
  Result<uint64_t> timeline() override { return state_.timeline(); }
  Result<std::vector<FileChunk>> keptChunks(InodeId ino, uint32_t index, size_t limit) override;
  [[nodiscard]] ChunkId nextChunk() const override { return ChunkId{state_.counters.nextChunk}; }
  [[nodiscard]] bool mayBeCreated(InodeId ino) const override;

 private:
  // The methods from here to viewedReaddir() handle inodes inside snapshots (views.cc). The upper
  // 16 bits of such an inode's number are a *view number*, which selects the snapshot (versions.h).
  Result<const Snapshot*> snapshotIn(InodeId ino) const;
  Result<std::vector<std::string>> listVersions(uint64_t number, LogIndex& after, size_t limit);
  Result<bool> shows(const Snapshot& snapshot, InodeId dir);
  Result<Inode> viewed(InodeId ino);
  Result<std::vector<const Snapshot*>> filesIn(InodeId ino) const;
  Result<Inode> viewedFiles(InodeId ino);
  Result<Inode> viewedLookup(InodeId parent, std::string_view name);
  Result<std::vector<Dentry>> viewedReaddir(const Inode& dir, uint64_t cookie, size_t limit);
  Result<Applied> applyOne(schema::Command::Reader command);
  Result<Applied> storedAnswer(SessionId session, uint64_t seq);
  Result<Applied> execute(schema::Command::Reader command);
  void acknowledge(SessionId id, Session& session, schema::Command::Reader command);

  std::unique_ptr<Kv> kv_;
  State state_;
  const size_t batchBytes_;
  kj::Array<capnp::word> scratch_;  // OpContext's reply buffer; all zeros between commands
  // The garbage queue is empty below this position. garbage() starts its scan here, so that it need
  // not step over the tombstones that deleted entries leave in LevelDB.
  uint64_t garbageFrom_ = 1;
  std::optional<Error> broken_;  // once set, apply() and writeBack() fail with this error
};

}  // namespace cairn::mds

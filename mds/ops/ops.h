// One function per kind of mutation. Each function is defined and documented in a file of the same
// name, such as allocChunks() in alloc_chunks.cc. As an exception, mapLost() is in map_found.cc. An
// operation reads and writes through its context; on failure it simply returns the error
// (context.h). The messages are in common/schema/mds.capnp.
//
// An operation fails with kPermission if the protection of an inode forbids it (protect.cc).
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

Result<void> make(OpContext& ctx, schema::Make::Reader args);
Result<void> link(OpContext& ctx, schema::Link::Reader args);
Result<void> remove(OpContext& ctx, schema::Remove::Reader args);
Result<void> rename(OpContext& ctx, schema::Rename::Reader args);
Result<void> setattr(OpContext& ctx, schema::Setattr::Reader args);
Result<void> protect(OpContext& ctx, schema::Protect::Reader args);
Result<void> setxattr(OpContext& ctx, schema::Setxattr::Reader args);
Result<void> removeXattr(OpContext& ctx, schema::XattrName::Reader args);
Result<void> allocChunks(OpContext& ctx, schema::Chunks::Reader args);
Result<void> removeChunks(OpContext& ctx, schema::Chunks::Reader args);
Result<void> commitWrite(OpContext& ctx, schema::CommitWrite::Reader args);
Result<void> tailCleaned(OpContext& ctx, schema::TailCleaned::Reader args);
Result<void> tailDoubted(OpContext& ctx, schema::TailCleaned::Reader args);
Result<void> accessed(OpContext& ctx, schema::Accessed::Reader args);
Result<void> setLayout(OpContext& ctx, schema::SetLayout::Reader args);
Result<void> sessionOpen(OpContext& ctx, schema::SessionOpen::Reader args);
Result<void> sessionEnd(OpContext& ctx, schema::SessionEnd::Reader args);
Result<void> reserveInodes(OpContext& ctx, uint32_t count);
Result<void> releaseOrphan(OpContext& ctx, schema::ReleaseOrphan::Reader args);
Result<void> purge(OpContext& ctx, schema::Purge::Reader args);
Result<void> garbageDone(OpContext& ctx, capnp::List<uint64_t>::Reader args);
Result<void> osdRegister(OpContext& ctx, schema::OsdRegister::Reader args);
Result<void> osdState(OpContext& ctx, capnp::List<schema::OsdState>::Reader args);
Result<void> osdDevices(OpContext& ctx, schema::OsdDevices::Reader args);
Result<void> osdProgress(OpContext& ctx, capnp::List<schema::OsdProgress>::Reader args);
Result<void> osdsLost(OpContext& ctx, capnp::List<uint32_t>::Reader args);
Result<void> osdSet(OpContext& ctx, schema::OsdSet::Reader args);
Result<void> groupReport(OpContext& ctx, capnp::List<schema::GroupChange>::Reader args);
Result<void> osdRemove(OpContext& ctx, schema::OsdRemove::Reader args);
Result<void> poolCreate(OpContext& ctx, schema::PoolCreate::Reader args);
Result<void> poolSet(OpContext& ctx, schema::PoolSet::Reader args);
Result<void> poolRemove(OpContext& ctx, capnp::Text::Reader name);
Result<void> rebalancePause(OpContext& ctx, bool paused);
Result<void> historyAdd(OpContext& ctx, schema::HistoryAdd::Reader args);
Result<void> configSet(OpContext& ctx, schema::ConfigChange::Reader args);
Result<void> configUnset(OpContext& ctx, schema::ConfigChange::Reader args);
Result<void> osdMaintenance(OpContext& ctx, schema::OsdMaintenance::Reader args);
Result<void> clientEvict(OpContext& ctx, SessionId session);
Result<void> chunksLeaked(OpContext& ctx, schema::ChunksLeaked::Reader args);
Result<void> started(OpContext& ctx);
Result<void> mapLost(OpContext& ctx);
Result<void> newTimeline(OpContext& ctx);
Result<void> mapFound(OpContext& ctx, schema::ClusterMap::Reader args);
Result<void> snapshotCreate(OpContext& ctx, schema::SnapshotCreate::Reader args);
Result<void> snapshotRevived(OpContext& ctx, uint64_t number);
Result<void> snapshotRemove(OpContext& ctx, schema::SnapshotCreate::Reader args);
Result<void> snapshotLock(OpContext& ctx, schema::SnapshotLock::Reader args);
Result<void> snapshotUnlock(OpContext& ctx, schema::SnapshotCreate::Reader args);
Result<void> snapshotSchedule(OpContext& ctx, schema::SnapshotSchedule::Reader args);
Result<void> fillParents(OpContext& ctx, schema::FillParents::Reader args);
Result<void> snapshotPurge(OpContext& ctx, schema::SnapshotPurge::Reader args);
Result<void> readOnlySet(OpContext& ctx, schema::ReadOnlyChange::Reader args);
Result<void> readOnlyUnset(OpContext& ctx, schema::ReadOnlyChange::Reader args);
Result<void> trashSet(OpContext& ctx, schema::TrashSet::Reader args);
Result<void> trashRestore(OpContext& ctx, schema::TrashRestore::Reader args);
Result<void> trashPurge(OpContext& ctx, schema::TrashPurge::Reader args);
Result<void> trashExpire(OpContext& ctx, capnp::List<schema::TrashRef>::Reader args);
Result<void> quotaSet(OpContext& ctx, schema::QuotaSet::Reader args);
Result<void> quotaRemove(OpContext& ctx, schema::QuotaRemove::Reader args);
Result<void> keyCreate(OpContext& ctx, schema::KeyCreate::Reader args);
Result<void> keySet(OpContext& ctx, schema::KeySet::Reader args);
Result<void> setKeyTerms(OpContext& ctx, ClientKey& key, KeyTerms terms);  // changes only `key`
Result<void> keyRevoke(OpContext& ctx, capnp::Text::Reader text);
Result<void> bootstrap(OpContext& ctx, schema::Bootstrap::Reader args);

// Runs the operation of `ctx.command()`. Errors: kUnavailable before the cluster is bootstrapped;
// kNotSupported for an unknown kind. May throw kj::Exception on a malformed message.
Result<void> dispatch(OpContext& ctx);

}  // namespace cairn::mds::ops

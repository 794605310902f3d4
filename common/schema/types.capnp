@0xb3a1c0de00000001;
# Structures that several messages share. Fields are appended, never renumbered or reused.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::schema");

struct Uuid {
  hi @0 :UInt64;
  lo @1 :UInt64;
}

struct Attr {
  # The attributes for stat(2), and the fields that a client needs to reach the data.
  ino @0 :UInt64;
  generation @1 :UInt32;      # differs for every inode that ever had this number; numbers are not reused
  mode @2 :UInt32;            # type and permission bits, as st_mode
  nlink @3 :UInt32;
  uid @4 :UInt32;
  gid @5 :UInt32;
  rdev @6 :UInt64;
  size @7 :UInt64;            # bytes; for directories the number of entries
  atimeNs @8 :Int64;
  mtimeNs @9 :Int64;
  ctimeNs @10 :Int64;
  btimeNs @11 :Int64;
  pool @12 :UInt32;           # files: the pool for new chunks; directories: the pool that new files inherit
  chunkCount @13 :UInt32;     # chunks that exist
  tailUnclean @14 :Bool;      # bytes from `size` to the end of that chunk may hold old data, because the file shrank
                              # or another session wrote last. A client zeroes them before it extends the file, then
                              # sends tailCleaned.
  parent @15 :UInt64;         # directories only: the directory that holds it
  changeVersion @16 :UInt64;  # grows with every change of the inode except its atime (i_version)
  dataVersion @17 :UInt64;    # grows with every data change that is reported to the MDS
  lease @18 :Lease;           # the lease on this inode that the reply grants (LEASES.md)
  bare @19 :Bool;             # it has no extended attributes, and no access control list
  sparse @20 :Bool;           # the file may have holes inside its chunks, or space reserved past its end
  blocks @21 :UInt64;         # sparse files: the number of stored 4 KiB blocks, plus one. 0: not counted since the last
                              # change; the writer counts them at close (CommitWrite.blocks).
  view @22 :Bool;             # directories: they have the extended attribute user.cairn.kind, and are shown by an engine of the client
  watched @23 :Bool;          # each open for reading is reported to the audit trail first (AuditChange.read)
  underQuota @24 :Bool;       # a client reserves a new size before it extends the file (MdsRequest.quotaReserve)
  ownerQuotas @25 :Bool;      # users or groups have quotas, so the MDS may refuse a change of the owner or the group
  dataFence @26 :UInt64;      # a map epoch plus one; rises when a writer of the file expires (LEASES.md). 0: not sent
  realmTop @27 :Bool;         # the directory is the top of a realm
  pass @28 :UInt64;           # for a user key, except for directories: see MdsRequest.pass
  protection @29 :UInt8;      # Protect.flags
  expiredWriter @30 :UInt64;  # the last session that expired with the write lease on this file; 0: none is known
  readOnly @31 :Bool;         # only with a write or shared lease: the holder must not change the file
  writeOnce @32 :Bool;        # the inode is a write-once directory, or lies below one
  sealedUntilNs @33 :Int64;   # as in common/base/protection.h
}

enum Lease {
  none @0;
  read @1;
  write @2;
}

struct ChunkRef {
  index @0 :UInt32;           # position in the file, in chunks
  chunk @1 :UInt64;
  pool @2 :UInt32;
  written @3 :Bool;           # data was stored in it, so OSDs have it (CommitWrite.written)
  frozen @4 :Bool;            # a snapshot holds the chunk, so a writer replaces it with a spare (CommitWrite.replaced)
                              # instead of changing it. Valid while the receiver holds its write lease.
  spare @5 :UInt64;           # allocChunks with `own`: an empty chunk, in the same placement group if that takes writes
}

enum DeviceClass {
  ssd @0;
  hdd @1;
  cloud @2;  # the OSD keeps its data in a bucket
}

enum FailureDomain {
  osd @0;
  host @1;
  rack @2;
}

struct OsdInfo {
  id @0 :UInt32;
  uuid @1 :Uuid;
  addr @2 :Text;              # HOST:PORT where it serves
  host @3 :Text;              # failure domain names
  rack @4 :Text;
  deviceClass @5 :DeviceClass;
  weight @6 :UInt32;          # relative, in 1/65536; 65536 = 1 TiB
  up @7 :Bool;
  in @8 :Bool;
  bytesUsed @9 :UInt64;
  bytesTotal @10 :UInt64;
  pid @11 :UInt32;
  incarnation @12 :UInt64;    # identifies this run of the daemon
  autoOut @13 :Bool;          # out because it was down for too long: in again as soon as it is up
  bytesReserved @15 :UInt64;  # the part of bytesTotal that new data may not use
  fixedWeight @14 :Bool;      # an administrator set the weight; otherwise it follows the size
  maintenanceEndsNs @16 :Int64;  # Unix time; 0: the OSD is not in maintenance
}

struct PgInfo {
  epoch @0 :UInt64;           # of the last change of these lists; every data request carries it
  osds @1 :List(UInt32);      # ordered: the first is the primary. All of them hold every acknowledged write.
  joining @2 :List(UInt32);   # OSDs that are up and belong here, but lack data. The primary sends them every new
                              # mutation, brings them up to date and reports them (groupReport); then they move to
                              # `osds`.
  shards @3 :List(UInt8);     # of an erasure-coded pool: which shard each of `osds`, then each of `joining` holds. Two may hold
                              # one shard, while it moves.
  complete @4 :List(UInt32);  # OSDs outside `osds`, joining or not, that may return without recovery
                              # (mds/ops/groups.h), unless the primary reports them as failed
}

struct PoolInfo {
  id @0 :UInt32;
  name @1 :Text;
  replicas @2 :UInt16;        # 0 for an erasure-coded pool
  ecData @3 :UInt16;
  ecParity @4 :UInt16;
  deviceClass @5 :DeviceClass;
  failureDomain @6 :FailureDomain;
  pgs @7 :List(PgInfo);       # by PgIndex
  stripeUnit @8 :UInt32;
  anyClass @9 :Bool;          # use ssd and hdd, instead of deviceClass
  minSize @10 :UInt16;        # with fewer members in sync, a group accepts no mutations and acknowledges none in flight
  emptied @11 :List(Emptied); # groups whose data was given up for lost (OsdRemove.loseData), by PgIndex
  compression @12 :UInt8;     # of new data: 0 none, 1 lz4, 2 zstd. An unknown value counts as none.
  perDomain @13 :UInt16;      # the most members of a group in one failure domain. An older release sends 0, which means 1.
  primaryDomain @14 :Text;    # the host or rack whose members are preferred as primaries; empty: none
  ssdCopies @15 :UInt16;      # this many copies are on SSDs, and the others on hard disks; 0: no such rule

  struct Emptied {
    pg @0 :UInt32;
    epoch @1 :UInt64;         # the epoch in which the group restarted empty. Stored data with numbers below epoch << 32
                              # does not belong to the group.
  }
}

struct ClusterMap {
  epoch @0 :UInt64;
  cluster @1 :Uuid;
  osds @2 :List(OsdInfo);
  pools @3 :List(PoolInfo);
  fence @4 :Fence;
  rebalancePaused @5 :Bool;   # data moves only where copies or shards are missing
  poolsEnd @6 :UInt32;        # above every pool id ever used: a lower id that is not in `pools` was removed
  keys @7 :List(ClientKey);
}

enum KeyRole {
  # What the holder of a key may do (cairn-keys(7)). Each of the first four roles includes the later ones.
  cluster @0;                 # the cluster's key; no client key has this role
  admin @1;
  mount @2;
  readOnly @3;
  realmMount @4;              # like mount and readOnly, but confined to ClientKey.realm. These are roles of their own,
  realmReadOnly @5;           # so that a server that cannot confine a key refuses it.
  userMount @6;               # like mount and readOnly, but with the permissions of ClientKey.user
  userReadOnly @7;
  monitor @8;                 # sees the state of the cluster, but no files. The first four roles include it.
}

struct KeyUser {
  uid @0 :UInt32;
  groups @1 :List(UInt32);    # the first is the primary group
}

struct KeyTerms {
  # When and from where a key may be used.
  expiresNs @0 :Int64;        # the leader revokes the key at this time; 0: never
  networks @1 :List(Text);    # such as 10.0.0.0/24; empty: any address
  changedNs @2 :Int64;        # grows with each change, so that a merge of two maps keeps the newer terms
}

struct ClientKey {
  # Does not contain the key's secret: servers derive that from the cluster's key (common/wire/PROTOCOL.md).
  id @0 :UInt64;              # random, not 0
  name @1 :Text;
  role @2 :KeyRole;
  createdNs @3 :Int64;
  revokedNs @4 :Int64;        # 0: the key is valid
  realm @5 :UInt64;           # of a confined key: the inode of its directory
  permitSecret @6 :Data;      # of a confined key: 32 random bytes; sent only to OSDs
  user @7 :KeyUser;           # of a user key
  terms @8 :KeyTerms;
}

struct Fence {
  # Which client sessions OSDs refuse: ids below `below` that are not in `alive`. Ids are never reused.
  below @0 :UInt64;
  alive @1 :List(UInt64);     # ascending
}

struct UsedSetting {
  # The value that a daemon uses for a live setting (common/config/live_config.h).
  name @0 :Text;
  value @1 :Text;
  source @2 :Text;          # default, file, flag or cluster; empty: the daemon has no such live setting
  problem @3 :Text;         # why the daemon ignores the value that the cluster stores
}

struct UsedSettings {
  all @0 :List(UsedSetting);
}

@0xb3a1c0de00000004;
# Requests to the MDS from clients, OSDs and tools, its replies, and the commands of its log.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::schema");
using Types = import "types.capnp";

struct MdsRequest {
  session @0 :UInt64;       # 0 for OSDs and tools
  seq @1 :UInt64;           # mutations: sequence number within the session, from 1. A retry gets the first reply and is
                            # not executed again. 0: no deduplication (queries, tools).
  ackedBelow @2 :UInt64;    # every seq below this was answered and will not be repeated
  answered @30 :List(SeqRange);  # answered seqs above ackedBelow, so that one slow request does not block others
  onlyIfDone @31 :Bool;     # on a retry: return the stored reply, or kCanceled if the mutation has not been executed;
                            # then it never will be
  union {
    mutate @3 :Mutation;
    lookup @4 :Lookup;
    getattr @5 :UInt64;             # ino
    readdir @6 :Readdir;
    readlink @7 :UInt64;            # ino
    getxattr @8 :XattrName;
    listxattr @9 :UInt64;           # ino
    open @10 :Open;
    release @11 :List(UInt64);      # inodes this session no longer has open
    chunks @12 :Chunks;
    statfs @13 :Void;
    map @14 :UInt64;                # the epoch the sender has; answered with a newer map or none
    keepalive @15 :Keepalive;
    heartbeat @16 :Heartbeat;
    status @17 :Void;
    resolve @18 :Text;              # absolute path within the filesystem -> entry; follows no symlink
    sessionClose @19 :Void;
    reclaim @20 :Reclaim;           # the first request over every connection of a session
    lease @21 :LeaseRequest;        # -> entry, its attr.lease at least what was asked for
    leaseReturn @22 :List(LeaseReturn);
    lock @23 :LockRequest;          # -> lock
    lockTest @24 :FileLock;         # -> lockHeld: one conflicting lock
    lockCancel @25 :UInt64;         # ends the wait with this id; one that was granted stays granted
    lockProbed @26 :LockProbe;      # the answer to MdsPush.lockProbe
    chunkList @27 :ChunkListPlace;  # from administrators: the chunks after this position -> chunkList
    removeLeaked @28 :List(StoredChunk);  # from administrators: removes those that are unreferenced -> leaked
    blockers @29 :UInt64;           # from administrators: ino -> blockers
    snapshots @32 :UInt64;          # of this directory; 0: all -> snapshots
    snapshotSchedules @33 :Void;    # from administrators -> schedules
    snapshotChunks @34 :SnapshotPlace;  # from administrators -> chunkList: those that only this snapshot holds
    snapshotsOf @35 :UInt64;        # from administrators: snapshots that hold any version of this inode -> snapshots
    reach @36 :Reach;               # from OSDs: does the MDS reach the sender under this address? -> unreached
    dump @37 :DumpPart;             # from administrators: all metadata as a file -> dump
    audit @38 :AuditRequest;        # from administrators -> audit
    tier @40 :AnyPointer;           # from administrators: TierRequest (tiering.capnp) -> tier
    quotas @42 :QuotaList;          # from administrators -> quotas
    quotaReserve @43 :QuotaReserve; # from the holder of the write lease -> reserved
    quotaReturn @44 :QuotaReserve;  # lowers the file's reservation to `size`
    trashList @46 :TrashList;       # -> trashPage
    trashBins @47 :UInt64;          # from administrators: the last `dir` of the previous page -> trashBins
    snapshotChanges @48 :SnapshotChanges;  # from administrators -> changedDirectories
    group @49 :AnyPointer;          # GroupRequest (group.capnp); the reply is not an MdsReply
    ownerQuotas @50 :OwnerQuotaList;  # -> quotas
    filesInUse @52 :FilesInUseList; # from administrators -> filesInUse
    expiryRules @53 :UInt64;        # from administrators: the last `dir` of the previous page -> expiryRules
    expiryList @54 :ExpiryList;     # from administrators -> expiryPage
    delegate @55 :List(UInt64);     # asks for write leases on these inodes, for batches -> delegated. Never waits.
    batch @56 :List(MdsRequest);    # mutations with `batched`, numbered from `seq` upwards -> batch
    totals @60 :TotalsRequest;      # -> totals
    config @61 :UInt32;             # from administrators: 0, or ConfigReport.next -> config
    disks @62 :UInt32;              # from administrators: 0, or DiskPage.next -> disks
    history @63 :UInt64;            # from administrators: the events after this id -> history
    alerts @64 :Void;               # from administrators -> alerts
    plan @65 :Plan;                 # from administrators; changes nothing -> plan
    load @66 :AnyPointer;           # from administrators: LoadRequest (load.capnp) -> load
    readOnlyDirs @67 :UInt64;       # from administrators: one page of those with a higher inode number -> readOnlyDirs
    wormDirs @68 :UInt64;           # likewise -> wormDirs
    settingsOf @69 :SettingsOf;     # from administrators -> dirSettings
  }
  caller @39 :Caller;       # of a change, for the audit trail
  snapshotsFrom @41 :UInt64;  # snapshots: asks for one page, starting at this snapshot number; 0: all in one reply
  statfsOf @45 :UInt64;     # statfs: the reply shows the quotas that apply to this inode; 0: the whole filesystem
  pass @51 :UInt64;         # from a user key: Attr.pass of the file that the request names (mds/users/README.md)
  batched @57 :Batched;     # of a request inside a batch
  opened @58 :List(UInt64); # release: files that the session has opened under its leases; they are entered first
  withChunk @59 :Bool;      # lookup, readdir: if a file gets a read lease and has only chunk 0, add that chunk
}

struct Batched {
  # The client has already shown this change to its programs (BATCHES.md).
  timeNs @0 :Int64;         # when it did so; the inodes get this time
  ino @1 :UInt64;           # make: the new inode, from reserveInodes. rename: the inode that moves.
  victim @2 :UInt64;        # remove, rename: the inode that loses the name; 0: none
  generation @3 :UInt32;    # make: of the new inode
  follows @4 :Bool;         # from the leader: apply the command only if the session's previous number has succeeded
}

struct Delegated {
  attr @0 :Types.Attr;      # with a write lease
  removable @1 :Bool;       # false for a directory that has snapshots
  quota @2 :UInt64;         # the directory of the nearest quota, which may be this inode; 0: none
}

struct BatchReply {
  inodes @0 :List(Entry);   # the changed inodes that still exist; no lease is granted. Only new files list chunks.
  revoked @1 :Bool;         # the client must ask `delegate` again before its next batched change; it keeps its leases
}

struct TotalsRequest {
  dir @0 :UInt64;
  resume @1 :UInt64;        # from the previous reply. If it is 0 or unknown, a new count begins.
}

struct Totals {
  # Of a directory and everything below it (mds/totals/README.md).
  resume @0 :UInt64;        # if not 0, the count is unfinished and the other fields are unset: ask again
  files @1 :UInt64;
  directories @2 :UInt64;
  apparentBytes @3 :UInt64;
  storedBytes @4 :UInt64;
  changedNs @5 :Int64;      # the newest ctime
}

struct Reach {
  addr @0 :Text;            # HOST:PORT
  incarnation @1 :UInt64;   # of the sender (OsdReply.incarnation)
}

struct DumpPart {
  name @0 :Text;            # of a dump; empty: create one, of the state at some time after the request
  offset @1 :UInt64;        # the reply has data from this offset; no data marks the end
  # The next three fields serve `cairn mds backup`. It always sets a name, so that an older server makes no dump.
  list @2 :Bool;            # instead of data, the reply lists the cluster's files in mds.backup
  caughtUp @3 :Bool;        # with `list`: the caller has a durable copy of the previous list, and goes on following
  stored @4 :Bool;          # `name` is any listed file, and the data is not decrypted
}

struct SeqRange {
  from @0 :UInt64;
  to @1 :UInt64;            # exclusive
}

struct Reclaim {
  # The session's open files, leases and locks. A long list is split over several requests; the final one sets `last`.
  open @0 :List(UInt64);    # inodes
  read @1 :List(UInt64);    # inodes with a read lease
  write @2 :List(UInt64);   # inodes with a write lease
  last @3 :Bool;            # releases all that no reclaim on this connection has listed; `open` only adds
  leases @4 :Bool;          # as in SessionOpen, for an MDS that has restarted
  locks @5 :List(FileLock); # the `last` part replaces the session's locks with these, and ends its waits
  serial @6 :UInt64;        # the largest lease serial that the session has seen; the reply has a larger one
  snapshots @7 :Bool;       # as in SessionOpen, for an MDS that has restarted
  protection @8 :Bool;      # likewise
  shared @9 :List(UInt64);  # those of `write` whose lease is shared
  lapses @10 :Bool;         # the client drops all its read leases when its map lease runs out
  readOnly @11 :ReadOnlyRule;  # as in SessionOpen, for an MDS that has restarted
}

# Leases: see LEASES.md.

struct LeaseRequest {
  ino @0 :UInt64;
  write @1 :Bool;
  share @2 :Bool;           # with `write`: a shared lease is enough (MdsReply.shared)
}

struct LeaseReturn {
  ino @0 :UInt64;
  serial @1 :UInt64;        # the largest that the session has seen for this inode, in a reply or a recall
  keepRead @2 :Bool;        # a write lease becomes a read lease
  soft @3 :Bool;            # with keepRead: the lease is soft until its next grant
}

# Locks: see LOCKS.md.

enum LockSpace {
  flock @0;
  range @1;
}

enum LockType {
  none @0;
  read @1;
  write @2;
}

struct FileLock {
  ino @0 :UInt64;
  owner @1 :UInt64;         # the kernel's number, within the session
  space @2 :LockSpace;
  type @3 :LockType;        # lock: none unlocks
  start @4 :UInt64;
  end @5 :UInt64;           # the last byte, at most 2^63-1; flock: the whole file
  pid @6 :UInt32;
}

struct LockRequest {
  lock @0 :FileLock;
  wait @1 :Bool;
  id @2 :UInt64;            # of the wait, unique within the session
  gone @3 :Bool;            # on an unlock: the owner has ended. Its earlier unanswered requests are refused (conflict).
}

struct LockProbe {
  # Asks whether the receiver still holds its locks on this inode. Sent before the MDS reports a conflict with them.
  ino @0 :UInt64;
  serial @1 :UInt64;        # identifies the probe, which is resent after a reconnect
}

struct Lookup {
  parent @0 :UInt64;
  name @1 :Data;
}

struct Readdir {
  ino @0 :UInt64;
  cookie @1 :UInt64;        # 0 = from the start; otherwise the cookie of the last entry that was taken
  limit @2 :UInt32;         # entries; the answer may hold fewer, and holds none only at the end
  plus @3 :Bool;            # with attributes
}

struct XattrName {
  ino @0 :UInt64;
  name @1 :Data;
}

struct Open {
  ino @0 :UInt64;
  write @1 :Bool;           # opened for writing: the reply grants a write lease if there is no conflict
}

struct Chunks {
  ino @0 :UInt64;
  first @1 :UInt32;         # chunk index
  count @2 :UInt32;         # at most 1024
  # allocChunks: chunk first + n is created in the placement group of chunk near[n] (0: any group), so that the OSDs can
  # share blocks between the two. At most 64. An existing chunk is kept, unless it starts at or past end of file: then
  # its data is invisible, and it is replaced.
  near @3 :List(UInt64);
  own @4 :Bool;             # allocChunks: a frozen chunk gets a spare (ChunkRef.spare)
}

struct ChunkListPlace {
  # A cursor in the list of all chunks that the MDS knows. The list starts with the chunk maps, by inode and index,
  # including open orphans and condemned chunks. The garbage queue follows. Chunks move only towards the end of the
  # list, so a walk from the start (all fields 0) sees every chunk that exists throughout the walk.
  ino @0 :UInt64;           # with `index`: continue after this chunk
  index @1 :UInt32;
  garbage @2 :Bool;         # continue in the garbage queue, after `position`
  position @3 :UInt64;
}

struct Keepalive {
  mapEpoch @0 :UInt64;
  leases @1 :UInt32;
  unreached @2 :List(UnreachedOsd);  # OSDs that are up in the map, but that the sender has not reached for seconds
  activity @3 :Activity;
}

struct UnreachedOsd {
  osd @0 :UInt32;
  reason @1 :Text;
}

struct Activity {
  # Statistics of a daemon or a mount, counted from its start.
  version @0 :Text;         # of its release
  clockMs @1 :UInt64;       # the sender's monotonic clock: the time base for rates of the counters below
  ops @2 :UInt64;           # completed client requests or system calls
  opsUs @3 :UInt64;         # their total duration
  readBytes @4 :UInt64;     # of files
  writtenBytes @5 :UInt64;
  diskKey @6 :Text;         # the id of its current disk key; empty: none
  compressed @7 :List(Compressed);  # of an OSD: all compressed data in its store, by pool
  struct Compressed { pool @0 :UInt32; originalBytes @1 :UInt64; storedBytes @2 :UInt64; }
  stored @8 :List(Stored);  # of an OSD: the space that each pool takes in its store. An older release sends no list.
  struct Stored { pool @0 :UInt32; bytes @1 :UInt64; }
  emulatedRing @9 :Bool;    # the program runs without io_uring
  load @10 :AnyPointer;     # of a mount, if MapReply.wantsLoad: LoadReport (load.capnp)
  wallNs @11 :Int64;        # the sender's time of day. 0: an older release
}

struct Heartbeat {
  osd @0 :UInt32;
  incarnation @1 :UInt64;
  mapEpoch @2 :UInt64;
  bytesUsed @3 :UInt64;
  bytesTotal @4 :UInt64;
  recovery @5 :Recovery;    # of the groups whose primary it is
  scrub @6 :Scrub;          # likewise
  nearlyFull @7 :Bool;      # the store has little room left (OsdReply.nearlyFull)
  unfit @8 :Text;           # why the disk is unfit to serve, and the remedy; empty: it is fit. The MDS may reply with a
                            # lease of 0, which makes the OSD stop serving.
  bytesReserved @12 :UInt64; # as OsdInfo.bytesReserved
  badBlocks @10 :UInt64;    # blocks that the disk failed to read back correctly, since the store was created
  lastBadNs @11 :Int64;     # when the last one was found
  unleased @9 :Bool;        # the OSD holds no lease, and serves nothing until a reply grants one
  held @13 :Types.ClusterMap;  # if the previous reply set wantHeld: the newest map that the OSD has acted on
  heldEpoch @14 :UInt64;    # of that map
  activity @15 :Activity;
  progress @16 :UInt64;     # as OsdRegister.progress
  detour @17 :Text;         # why traffic to other OSDs does not use osd.peer_network; empty: it does, or none is set
  settings @18 :Types.UsedSettings;
  disk @19 :DiskReport;
  upkeep @20 :Text;         # which background work keeps failing in a bucket that still serves; empty: none
}

struct Scrub {
  groupsLeft @0 :UInt64;    # due or being scrubbed
  errorsFound @1 :UInt64;   # since the daemon was started
  errorsRepaired @2 :UInt64;
  unrepairable @3 :UInt64;  # chunks with blocks of which no member has a good copy
  oldestNs @4 :Int64;       # the oldest last-scrub time among the OSD's groups; 0: it is primary of none
  damaged @5 :List(GroupName);  # heartbeat: groups with chunks that are damaged on this OSD and for which no good copy
                                # was found; at most 4096
  kept @6 :List(GroupName);     # heartbeat: groups that the OSD has left, but whose primary may need its data; at most 4096
}

struct GroupName {
  pool @0 :UInt32;
  pg @1 :UInt32;
}

struct Recovery {
  chunksLeft @0 :UInt64;    # chunks still to recover, summed over all joining members
  bytesLeft @1 :UInt64;     # estimated size of those chunks
  bytesDone @2 :UInt64;     # sent to members since the daemon was started
  slowedTo @3 :UInt64;      # osd.recovery_limit, if work has just waited for it; otherwise 0
}

# ---- mutations: these become commands ----

struct Mutation {
  union {
    make @0 :Make;
    link @1 :Link;
    remove @2 :Remove;
    rename @3 :Rename;
    setattr @4 :Setattr;
    setxattr @5 :Setxattr;
    removexattr @6 :XattrName;
    allocChunks @7 :Chunks;         # creates the missing chunks of the range -> chunks
    commitWrite @8 :CommitWrite;
    tailCleaned @9 :TailCleaned;
    setLayout @10 :SetLayout;
    sessionOpen @11 :SessionOpen;
    sessionEnd @12 :SessionEnd;     # from the leader
    releaseOrphan @13 :ReleaseOrphan;  # from the leader
    purge @14 :Purge;               # from the leader
    garbageDone @15 :List(UInt64);  # from the leader
    osdRegister @16 :OsdRegister;
    osdState @17 :List(OsdState);   # from the leader
    poolCreate @18 :PoolCreate;
    bootstrap @19 :Bootstrap;       # the first command of a cluster
    removeChunks @20 :Chunks;       # whole chunks of a punched hole go to the garbage
    accessed @21 :Accessed;
    groupReport @22 :List(GroupChange); # from OSDs; repeated until the group's epoch has changed
    osdsLost @23 :List(UInt32);     # from the leader: OSDs down for too long; marks them out if still down
    osdSet @24 :OsdSet;
    osdRemove @25 :OsdRemove;
    poolSet @26 :PoolSet;
    poolRemove @27 :Text;           # by name; only if no file or directory uses it
    rebalancePause @28 :Bool;       # false resumes; see ClusterMap.rebalancePaused
    chunksLeaked @29 :ChunksLeaked; # from the leader
    tailDoubted @30 :TailCleaned;   # from administrators: marks the tail as unclean, so that a client zeroes it before
                                    # it extends the file
    snapshotCreate @31 :SnapshotCreate;  # from administrators -> id, the snapshot's number
    snapshotRemove @32 :SnapshotCreate;  # from administrators: removes the name; snapshotPurge frees the versions
    snapshotPurge @33 :SnapshotPurge;    # from the leader
    snapshotSchedule @34 :SnapshotSchedule;  # from administrators
    fillParents @35 :FillParents;   # from the leader -> readdir
    started @36 :Void;              # from the leader, before it serves: ids and epochs jump with the clock
    mapLost @37 :Void;              # from the leader: the metadata is an older copy; OSDs hold newer maps
    mapFound @38 :Types.ClusterMap; # from the leader: replaces the restored map with the OSDs' newest one
    audit @39 :AuditChange;
    tier @40 :AnyPointer;           # from the leader: TierCommand (tiering.capnp)
    osdProgress @41 :List(OsdProgress);  # from the leader: what heartbeats have reported
    quotaSet @42 :QuotaSet;         # from administrators
    quotaRemove @43 :QuotaRemove;   # from administrators
    quotaRecount @44 :Void;         # from the leader: one step of the recount
    trashSet @45 :TrashSet;         # from administrators
    trashRestore @46 :TrashRestore;
    trashPurge @47 :TrashPurge;     # -> purged
    trashExpire @48 :List(TrashRef);  # from the leader -> purged
    keyCreate @49 :KeyCreate;       # from administrators with the cluster's key. Answered once the OSDs have stored it.
    keyRevoke @50 :Text;            # from administrators: by name. Answered once no server accepts the key.
    newTimeline @51 :Void;          # from the leader: the metadata went back to an earlier state
    snapshotRevived @52 :UInt64;    # from the leader: a restore has brought back the removed snapshot with this number
    osdMaintenance @53 :OsdMaintenance;  # from administrators, and from the leader when the time has run out
    clientEvict @54 :UInt64;        # from administrators: a session -> id, the number of files that it may not have
                                    # stored. Answered once that session has ended.
    protect @55 :Protect;
    snapshotLock @56 :SnapshotLock;      # from administrators
    snapshotUnlock @57 :SnapshotCreate;  # from administrators with the cluster's key
    expirySet @58 :ExpirySet;       # from administrators
    expiryUnset @59 :ExpiryRef;     # from administrators
    expiryTick @60 :ExpiryRef;      # from the leader: records the clock in the rule
    expiryUsed @61 :List(UInt64);   # from the leader: these files are open, or were a moment ago
    reserveInodes @62 :UInt32;      # this many numbers for batches; replaces the session's unused ones -> id, the first
    configSet @63 :ConfigChange;    # from administrators
    configUnset @64 :ConfigChange;  # from administrators, and from the leader
    osdDevices @65 :OsdDevices;     # from the leader: what a heartbeat has reported
    historyAdd @66 :HistoryAdd;     # from the leader
    keySet @67 :KeySet;             # like keyCreate; also from the leader, to expire a key
    readonlySet @68 :ReadOnlyChange;    # from administrators
    readonlyUnset @69 :ReadOnlyChange;  # from administrators -> readOnlyDirs: the nearest one above, if there is one
    wormSet @70 :WormSet;               # from administrators
    wormSeal @71 :WormSeal;             # from administrators, and from the leader
    wormRelease @72 :WormRelease;       # from administrators with the cluster's key
    wormRequeue @73 :List(WormEntry);   # from the leader
  }
}

struct KeyCreate {
  name @0 :Text;
  role @1 :Types.KeyRole;
  id @2 :UInt64;            # these four as in ClientKey
  realm @3 :UInt64;
  permitSecret @4 :Data;
  user @5 :Types.KeyUser;
  terms @6 :Types.KeyTerms;
}

struct KeySet {
  id @0 :UInt64;
  terms @1 :Types.KeyTerms; # replaces the key's terms. `changedNs` must be that of the terms to replace.
}

struct Make {
  # mknod, mkdir, symlink and create in one.
  parent @0 :UInt64;
  name @1 :Data;
  mode @2 :UInt32;          # with the type
  uid @3 :UInt32;
  gid @4 :UInt32;
  rdev @5 :UInt64;
  target @6 :Data;          # symlinks
  open @7 :Bool;            # regular files: the session has it open afterwards, and chunk 0 exists
  unnamed @9 :Bool;         # O_TMPFILE: open, and in no directory until it is linked; `name` is empty
  umask @8 :UInt32;         # cleared from the mode, unless the directory has a default access control list
}

struct Link {
  ino @0 :UInt64;
  parent @1 :UInt64;
  name @2 :Data;
}

struct Remove {
  parent @0 :UInt64;
  name @1 :Data;
  directory @2 :Bool;       # rmdir, not unlink
  keep @3 :Bool;            # an inode that loses its last name is kept as if open until the session releases it,
                            # because the client cannot tell whether it is in use. Not for regular files, whose opens
                            # are known. -> MdsReply.kept
  only @4 :Victim;
  expired @5 :Bool;         # from the leader: fails with kBusy unless an expiry rule makes the name due
}

struct Victim {
  # If present, the change fails with kBusy unless the file that loses its name has these attributes. An older MDS
  # ignores the condition.
  ino @0 :UInt64;
  size @1 :UInt64;
  mtimeNs @2 :Int64;
}

struct Rename {
  parent @0 :UInt64;
  name @1 :Data;
  newParent @2 :UInt64;
  newName @3 :Data;
  flags @4 :UInt32;         # RENAME_NOREPLACE 1, RENAME_EXCHANGE 2, RENAME_WHITEOUT 4 (renameat2(2)); kRenameParks
  keep @5 :Bool;            # as Remove.keep, for the replaced inode
  only @6 :Victim;
}

struct Setattr {
  ino @0 :UInt64;
  # These flags select the fields to set.
  setMode @1 :Bool;
  setUid @2 :Bool;
  setGid @3 :Bool;
  setSize @4 :Bool;
  setAtime @5 :Bool;
  setMtime @6 :Bool;
  atimeNow @7 :Bool;        # with setAtime: the command's time
  mtimeNow @8 :Bool;
  mode @9 :UInt32;          # permission bits
  uid @10 :UInt32;
  gid @11 :UInt32;
  size @12 :UInt64;
  atimeNs @13 :Int64;
  mtimeNs @14 :Int64;
  clearSuid @15 :Bool;      # drop setuid, and setgid if group-executable (after write, truncate or chown)
  heldNs @16 :Int64;        # not 0: the holder of the write lease made the change at this time and has shown it since.
                            # Like commitWrite, the command needs that lease and claims nothing.
}

struct Protect {
  ino @0 :UInt64;
  flags @1 :UInt8;          # replaces the inode's flags: 1 immutable, 2 append-only
  leased @2 :Bool;          # sent under the file's write lease. Like commitWrite, the command then claims nothing.
}

struct Setxattr {
  ino @0 :UInt64;
  name @1 :Data;
  value @2 :Data;
  flags @3 :UInt32;         # XATTR_CREATE 1, XATTR_REPLACE 2
  dropSgid @4 :Bool;        # drop setgid: a user outside the file's group sets an access control list
}

struct CommitWrite {
  # Data up to `size` is durable on the OSDs.
  ino @0 :UInt64;
  size @1 :UInt64;          # the file grows to this if it is shorter; never shrinks
  mtimeNs @2 :Int64;
  setMtime @3 :Bool;
  tailCleaned @4 :Bool;     # the client has also zeroed the tail
  clearSuid @5 :Bool;       # drop setuid, setgid and security.capability, as Setattr says
  written @6 :List(Types.ChunkRef);  # chunks that hold durable non-zero data and are not marked as written yet.
                            # At most 1024; a chunk that has left the file is ignored.
  replaced @7 :List(Types.ChunkRef); # spares that hold all data of the frozen chunks at their indexes and
                            # replace them. At most 1024; an outdated spare is ignored.
  dropCapability @8 :Bool;  # drop security.capability alone: the writer may keep setuid and setgid
  sparse @9 :Bool;          # from now on the file may have holes inside chunks, or space past its end
  blocks @10 :UInt64;       # the number of stored 4 KiB blocks, plus one; 0: not counted. After it reports a count, the
                            # writer must commit again before it stores more. A commit with a count reports no
                            # change of the data, and keeps Attr.dataVersion.
  writers @11 :List(Caller);  # processes that wrote for the first time since they opened the file; at most 64
  allocatedEnd @12 :UInt64; # fallocate(2) has reserved space up to this offset, past the end of the file; for quotas
  freed @13 :SeqRange;      # a failed fallocate(2) has freed these bytes, past the end of the file
  shared @14 :Bool;         # sent under a shared lease, so other sessions may have data past the end of the file
}

struct TailCleaned {
  ino @0 :UInt64;
  size @1 :UInt64;          # only if the file still has this size
}

struct Accessed {
  # Inodes that were read, each listed once. Only the atime changes, and only if an update is due (relatime, or
  # `always`). Removed inodes are skipped. LEASES.md describes how other sessions are notified.
  struct Access {
    ino @0 :UInt64;
    timeNs @1 :Int64;
  }
  accesses @0 :List(Access);
  always @1 :Bool;          # strictatime: any later time updates the atime
}

struct SetLayout {
  ino @0 :UInt64;
  pool @1 :Text;
}

struct SessionOpen {
  addr @0 :Text;
  mount @1 :Text;
  pid @2 :UInt32;
  host @3 :Text;
  leases @4 :Bool;          # the client accepts leases and answers recalls
  snapshots @5 :Bool;       # the client replaces frozen chunks before it changes them. Others may only read files that a
                            # snapshot holds.
  replaces @6 :UInt64;      # a session whose process the client knows to be dead: it is expired at once (LEASES.md)
  replacesPid @7 :UInt32;   # that process
  protection @8 :Bool;      # the client's writes respect Attr.protection. Others may only read protected files.
  readOnly @9 :ReadOnlyRule;
}

enum ReadOnlyRule {
  # How a client treats read-only directories (mds/readonly/README.md).
  unaware @0;               # it gets no write lease below them
  obeys @1;                 # its writes respect Attr.readOnly
  exempt @2;                # it may change them if its key has the role admin, and obeys otherwise
}

struct ReadOnlyChange {
  dir @0 :UInt64;
}

struct ReadOnlyDir {
  dir @0 :UInt64;
  path @1 :Data;
  sinceNs @2 :Int64;
}

struct SessionEnd {
  session @0 :UInt64;
  expired @1 :Bool;
}

struct ReleaseOrphan {
  ino @0 :UInt64;
  session @1 :UInt64;
}

struct SnapshotCreate {
  dir @0 :UInt64;
  name @1 :Data;            # empty, with snapshotCreate: made from the time
  scheduled @2 :Bool;       # from the leader, by the directory's schedule
  file @3 :Data;            # not empty: the snapshot is of this one file of `dir`
  fileIno @4 :UInt64;       # from the leader: the inode of `file` whose write leases it has recalled
  evenIfFull @5 :Bool;      # with snapshotCreate: take it although the pool is full
  unlessInUse @6 :Bool;     # with snapshotRemove: fail with kBusy if the snapshot is or may be in use
}

struct SnapshotSchedule {
  dir @0 :UInt64;
  everySec @1 :UInt32;      # 0: removes the schedule
  keep @2 :Text;            # like 24h7d4w (mds/server/retention.h)
  path @3 :Data;            # answers only: of the directory
  lockSec @4 :UInt32;       # each new snapshot is locked for this time. An older MDS ignores the field.
  setLock @5 :Bool;         # false: the stored `lockSec` stays
}

struct SettingsOf {
  dir @0 :UInt64;           # a live inode number. A removed directory has its last settings while a snapshot sees it.
  skip @1 :UInt32;          # the number of settings in the previous pages
}

struct DirSetting {
  # The arguments of the request that gives this setting to a directory, without the directory's number.
  union {
    quota @0 :QuotaSet;
    trash @1 :TrashSet;
    expiry @2 :ExpirySet;
    tier @3 :AnyPointer;    # TierSet (tiering.capnp): a rule or a pin
    auditWatch @4 :Void;
    readOnly @5 :Void;
  }
}

struct SnapshotLock {
  dir @0 :UInt64;           # these three as in SnapshotCreate
  name @1 :Data;
  file @2 :Data;
  forSec @3 :UInt32;        # 0: for ever. A lock that ends later stays as it is.
}

struct FillParents {
  # Sets the parent directory of old files that lack it, for the next `limit` entries across all directories.
  # The reply's first row has the directory and the cookie of the last entry. The other rows are the entries of that
  # directory whose files have further names to find.
  dir @0 :UInt64;           # with `cookie`: continue after this entry
  cookie @1 :UInt64;
  limit @2 :UInt32;
  earlier @3 :List(UInt64); # cookies of entries in `dir` to read again, because their files have another name there
}

struct SnapshotPlace {
  number @0 :UInt64;
  position @1 :UInt64;      # 0, or ChunkListReply.next.position
}

struct SnapshotChanges {
  # Asks where two states of one directory tree may differ (mds/state/changed_directories.h).
  before @0 :UInt64;        # the directory's inode in a snapshot
  after @1 :UInt64;         # its inode in another snapshot, or the live one; then its writers are flushed first
  place @2 :SnapshotPlace;  # unset, or ChangedDirectories.next
}

struct ChangedDirectories {
  dirs @0 :List(UInt64);    # live inode numbers
  anywhere @1 :Bool;        # every directory must be compared
  next @2 :SnapshotPlace;   # number 0: this page is the last
}

struct SnapshotPurge {
  # Processes up to `limit` versions of a removed snapshot. Each passes to the next older snapshot that sees it, or is
  # freed. The snapshot is deleted with its last version.
  number @0 :UInt64;
  limit @1 :UInt32;
}

struct Purge {
  # Moves up to `limit` chunks of an orphan to the garbage queue, and drops the inode with the last chunk. If the inode
  # is still held, moves only the chunks left over from truncations.
  ino @0 :UInt64;
  limit @1 :UInt32;
}

struct OsdRegister {
  uuid @0 :Types.Uuid;      # of the store; known already -> keeps its id
  addr @1 :Text;
  host @2 :Text;
  rack @3 :Text;
  deviceClass @4 :Types.DeviceClass;
  bytesTotal @5 :UInt64;
  bytesUsed @6 :UInt64;
  pid @7 :UInt32;
  incarnation @8 :UInt64;
  runs @9 :List(UInt64);    # every incarnation that may have registered last with this store, including the present
                            # one; empty: unknown. If the MDS has another one, the store has been set back.
  progress @10 :UInt64;     # 1 + the number of the store's durable log records; 0: unknown. If the MDS has recorded
                            # more, the store has been set back too.
}

struct OsdProgress {
  id @0 :UInt32;
  incarnation @1 :UInt64;   # that reported it; the entry is ignored if another one has registered since
  progress @2 :UInt64;
}

struct OsdState {
  id @0 :UInt32;
  up @1 :Bool;
  in @2 :Bool;              # ignored; see osdSet
}

struct OsdSet {
  # An administrator's settings for an OSD.
  id @0 :UInt32;
  setIn @1 :Bool;           # the set* flags select the fields to change
  setWeight @2 :Bool;
  in @3 :Bool;
  weight @4 :UInt32;        # as OsdInfo.weight; 0: derived from its size
}

struct OsdMaintenance {
  # Begins, prolongs or ends the maintenance of OSDs (mds/ops/osd_maintenance.cc).
  osds @0 :List(UInt32);
  forSec @1 :UInt32;        # 0 ends it
  force @2 :Bool;           # begins it even if groups need the OSDs; ends it even if they are not in sync
  expired @3 :Bool;         # with forSec 0: ends it only if its time has run out
}

struct OsdRemove {
  id @0 :UInt32;
  force @1 :Bool;           # even if groups list the OSD, provided that the other members hold all data
  loseData @2 :Bool;        # even if they do not: those groups lose their data and restart empty (PoolInfo.emptied)
  damaged @3 :List(GroupName);  # from the leader: groups with blocks that are damaged in every copy that is up
}

struct GroupChange {
  # A primary's report on another member of its group. Valid only while the group has this epoch.
  enum Kind {
    synced @0;              # the joining member has caught up
    failed @1;              # the member missed a mutation. It leaves `osds` before the mutation is acknowledged, unless
                            # too few members would remain to serve reads.
  }
  pool @0 :UInt32;
  pg @1 :UInt32;
  epoch @2 :UInt64;
  member @3 :UInt32;
  kind @4 :Kind;
}

struct PoolCreate {
  name @0 :Text;
  replicas @1 :UInt16;
  ecData @2 :UInt16;
  ecParity @3 :UInt16;
  deviceClass @4 :Types.DeviceClass;
  anyClass @5 :Bool;
  failureDomain @6 :Types.FailureDomain;
  autoDomain @7 :Bool;      # host if there are enough hosts, otherwise osd
  pgCount @8 :UInt32;       # 0 = automatic
  minSize @9 :UInt16;       # 0 = Pool::usualMinSize
  stripeUnit @10 :UInt32;   # of an erasure-coded pool, bytes: a power of two from 4 KiB to 1 MiB; 0 = 64 KiB
  compression @11 :UInt8;   # as in PoolInfo. An older MDS ignores it, so the sender checks the map afterwards.
  perDomain @12 :UInt16;    # likewise; 0 = 1. This and the next field exclude autoDomain.
  primaryDomain @13 :Text;  # likewise
  ssdCopies @14 :UInt16;    # as in PoolInfo; needs anyClass. An older MDS ignores it.
}

struct PoolSet {
  name @0 :Text;
  setReplicas @1 :Bool;     # the set* flags select the fields to change
  setMinSize @2 :Bool;
  setClass @3 :Bool;
  replicas @4 :UInt16;      # also resets minSize to its default, unless minSize is set too
  minSize @5 :UInt16;       # 0: the default
  deviceClass @6 :Types.DeviceClass;
  anyClass @7 :Bool;
  setFailureDomain @8 :Bool;  # an older MDS ignores this field, so the sender checks the map afterwards
  failureDomain @9 :Types.FailureDomain;
  setCompression @10 :Bool;   # an older MDS ignores this field too
  compression @11 :UInt8;     # as in PoolInfo
  perDomain @12 :UInt16;      # 0: unchanged, or 1 with setFailureDomain. An older MDS ignores this and the next fields.
  setPrimaryDomain @13 :Bool; # without it, a change of failureDomain clears primaryDomain
  primaryDomain @14 :Text;
  setSsdCopies @15 :Bool;     # without it, setClass clears ssdCopies
  ssdCopies @16 :UInt16;      # a value above 0 implies anyClass
}

struct Plan {
  # Changes to try on a copy of the cluster map (mds/ops/plan.h).
  lost @0 :List(UInt32);      # these OSDs fail for good
  osds @1 :List(OsdSet);
  added @2 :List(NewOsd);
  pools @3 :List(PoolSet);
  created @4 :List(PoolCreate);
  struct NewOsd { host @0 :Text; rack @1 :Text; deviceClass @2 :Types.DeviceClass; bytesTotal @3 :UInt64; }
}

struct StoredChunk {
  # A chunk as OSDs store it.
  chunk @0 :UInt64;
  pool @1 :UInt32;
}

struct ChunksLeaked {
  # Chunks that have been in no chunk map and not in the garbage queue since id allocation reached `below`.
  chunks @0 :List(StoredChunk);   # ascending
  below @1 :UInt64;
}

struct Bootstrap {
  cluster @0 :Types.Uuid;
  replicas @1 :UInt16;      # of the first pool, "default", made when enough OSDs are in
}

# ---- replies ----

struct MdsReply {
  leaseSerial @12 :UInt64;    # of every lease that this reply grants (Attr.lease, dirLease). reclaim: of all listed
                              # leases, and larger than any serial that the session has seen.
  dirLease @13 :Bool;         # lookup, readdir: the receiver holds a read lease on the directory
  barrier @14 :UInt64;        # data requests must carry at least this map epoch (OsdRequest.mapEpoch)
  kept @24 :UInt64;           # remove, rename: the inode that has no name now and is kept for the receiver; 0: none
  times @17 :Times;           # readlink, readdir: the inode's times, to decide whether an atime update is due
  changed @27 :List(Types.Attr);  # make, link, remove, rename: the directories and the renamed inode afterwards
  nextSnapshots @30 :UInt64;  # snapshots: MdsRequest.snapshotsFrom for the next page; 0: this page is the last
  timeline @37 :UInt64;       # sessionOpen: changes whenever the metadata goes back to an earlier state
  realm @38 :UInt64;          # the directory to which the receiver's key is confined; 0: none
  user @39 :Types.KeyUser;    # sessionOpen: the user of the receiver's key, if it has one
  union {
    none @0 :Void;            # lookup: there is no such name (sessions without leases are told kNotFound)
    entry @1 :Entry;          # lookup, make, link, open, resolve, lease
    attr @2 :Types.Attr;      # getattr, setattr, commitWrite
    readdir @3 :ReaddirReply;
    data @4 :Data;            # readlink, getxattr, listxattr (names, each ended by a zero byte)
    chunks @5 :ChunksReply;   # chunks, allocChunks
    statfs @6 :StatfsReply;
    map @7 :MapReply;
    keepalive @8 :MapReply;
    heartbeat @9 :MapReply;
    status @10 :StatusReply;
    id @11 :UInt64;           # sessionOpen: the session; osdRegister: the OSD; poolCreate: the pool
    lock @15 :LockReply;
    lockHeld @16 :FileLock;   # type none: no conflict; pid 0: held by another session. `owner` is not set.
    chunkList @19 :ChunkListReply;
    leaked @20 :List(UInt64);    # removeLeaked: those that are in the garbage queue now
    blockers @21 :List(Blocker);  # mounts whose leases or locks on the inode block other requests
    unreached @25 :Text;          # reach: the error; empty on success
    dump @26 :DumpReply;
    accessed @18 :List(UInt64);  # accessed: the inodes whose atime differs from the reported one
    snapshots @22 :List(SnapshotInfo);
    schedules @23 :List(SnapshotSchedule);
    audit @28 :AuditReply;
    tier @29 :AnyPointer;         # TierReply (tiering.capnp)
    quotas @31 :QuotaReport;
    reserved @32 :UInt64;         # quotaReserve: the size that the file may grow to
    trashPage @33 :TrashPage;
    trashBins @34 :List(TrashBin);  # empty after the last page
    purged @35 :List(UInt64);     # the inodes that lost an entry in the trash
    changedDirectories @36 :ChangedDirectories;
    filesInUse @40 :FilesInUse;
    expiryRules @41 :List(ExpiryRule);  # empty after the last page
    expiryPage @42 :ExpiryPage;
    delegated @43 :List(Delegated);  # leaves out the inodes that are refused
    batch @44 :BatchReply;
    totals @46 :Totals;
    config @50 :ConfigReport;
    disks @51 :DiskPage;
    history @52 :List(HistoryEvent);  # oldest first; empty after the last page
    alerts @53 :AlertList;
    plan @54 :Types.ClusterMap;   # the map after all moves
    load @55 :AnyPointer;         # LoadPage (load.capnp)
    readOnlyDirs @56 :List(ReadOnlyDir);  # ascending; empty after the last page
    wormDirs @57 :List(WormDir);          # likewise
    dirSettings @58 :List(DirSetting);    # empty after the last page
  }
  takesOpens @45 :Bool;       # reclaim: on this connection, the MDS accepts MdsRequest.opened
  shared @47 :Bool;           # lease: the reply grants a shared lease, and Attr.lease is `none`
  mayExtend @48 :Bool;        # with `shared`: the receiver may write past the end of the file
  unbound @49 :List(UInt64);  # remove, rename: the inodes that had these names, or 0. Absent if they are not known.
}

struct DumpReply {
  name @0 :Text;
  bytes @1 :UInt64;           # total size; set only if this request created the dump
  data @2 :Data;              # empty if this request created the dump
  struct File { name @0 :Text; bytes @1 :UInt64; }
  files @3 :List(File);       # for DumpPart.list; the newest dump comes last
  cluster @4 :Text;           # for DumpPart.list
  problem @5 :Text;           # for DumpPart.list: why the files do not reach the present; empty: they do
}

struct SnapshotInfo {
  number @0 :UInt64;
  dir @1 :UInt64;
  path @2 :Data;              # of the directory
  name @3 :Data;
  timeNs @4 :Int64;
  removed @5 :Bool;           # removed, but its space is not freed yet
  file @6 :Data;              # not empty: a snapshot of the single file that had this name in `dir`
  versionsLeft @7 :UInt64;    # of a removed one: old records that are not freed yet
  moreLeft @8 :Bool;          # versionsLeft is a lower bound
  expired @9 :List(Text);     # answer to snapshotCreate: mounts that expired while the snapshot waited for them
  lockedUntilNs @10 :Int64;   # 0: not locked now; 2^63-1: locked for ever
  inUse @11 :Bool;            # an inode in it has a file lock, or an unfinished rollback restores it
  usedBy @12 :Text;           # with inUse: names one user, for people
}

struct Blocker {
  host @0 :Text;              # of the mount
  mount @1 :Text;
  pid @2 :UInt32;
  forMs @3 :UInt64;           # how long a request has waited
  lockedBy @4 :UInt32;        # for a file lock: the pid of the holder, if known; 0: a lease
  lock @5 :Bool;
}

struct FilesInUseList {
  session @0 :UInt64;
  ino @1 :UInt64;             # only this inode; 0: all
  after @2 :UInt64;           # FilesInUse.last of the previous page
  watching @3 :Bool;          # admits keys below admin (mds.watch_role); the reply has no paths and no locks
}

struct FilesInUse {
  # The inodes that one session has open or locked, in ascending order.
  struct File {
    ino @0 :UInt64;
    path @1 :Data;            # empty if the MDS does not know it
    removed @2 :Bool;         # the inode has no name any more
    writing @3 :Bool;         # the session holds the write lease
    locks @4 :List(FileLock);
  }
  files @0 :List(File);
  last @1 :UInt64;            # 0: no page follows
}

struct Times {
  atimeNs @0 :Int64;
  mtimeNs @1 :Int64;
  ctimeNs @2 :Int64;
}

struct LockReply {
  enum Outcome {
    granted @0;
    conflict @1;
    deadlock @2;
    waiting @3;               # lockGranted follows
  }
  outcome @0 :Outcome;
  serial @1 :UInt64;          # of the session's changes, in the order in which they were made
}

struct Entry {
  attr @0 :Types.Attr;
  chunks @1 :List(Types.ChunkRef);  # open and make with open: those with an index below 16; lookup: see withChunk
  permits @2 :List(Permits);
}

struct Permits {
  # Sent only to confined keys, one for each ChunkRef of the reply. See OsdRequest.permit.
  chunk @0 :UInt64;
  spare @1 :UInt64;
}

struct ReaddirReply {
  struct DirEntry {
    name @0 :Data;
    ino @1 :UInt64;
    type @2 :UInt8;           # DT_* of readdir(3)
    cookie @3 :UInt64;
    attr @4 :Types.Attr;      # plus only; ino 0: not known here, another session is writing the file: look it up
    chunk @5 :Types.ChunkRef; # see MdsRequest.withChunk
  }
  entries @0 :List(DirEntry);
  end @1 :Bool;
}

struct ChunksReply {
  chunks @0 :List(Types.ChunkRef);  # those that exist in the range
  permits @1 :List(Permits);
}

struct ChunkListReply {
  struct Known { chunk @0 :UInt64; ino @1 :UInt64; index @2 :UInt32; pool @3 :UInt32; written @4 :Bool;
                 sealed @5 :Bool; blocks @6 :UInt32; }
  # ino 0: in the garbage queue. written: data was stored in the chunk. sealed: the first `blocks` blocks belong to the
  # file, and no data may lie past them, because the file has no active writer and its last writer would extend it
  # without zeroing the tail.
  chunks @0 :List(Known);
  next @1 :ChunkListPlace;
  end @2 :Bool;
  below @3 :UInt64;           # all chunk ids allocated so far are below this
  # In the first reply of a walk: ids below `below` that this metadata has never allocated. If an OSD stores such a
  # chunk, this metadata is an older copy of the metadata that allocated it.
  foreign @4 :List(SeqRange);
}

struct StatfsReply {
  bytesTotal @0 :UInt64;      # usable capacity: raw capacity divided by the number of copies
  bytesFree @1 :UInt64;
  inodes @2 :UInt64;
  inodesFree @3 :UInt64;
  roomIfPurged @4 :UInt64;    # an estimate of the bytes that the file `statfsOf` could gain if the trash were empty; 0: no estimate
  readOnly @5 :Bool;          # `statfsOf` is a read-only directory, or lies below one
}

struct MapReply {
  epoch @0 :UInt64;
  leaseMs @1 :UInt32;         # the receiver may act on its map for so long after it SENT the request
  map @2 :Types.ClusterMap;   # null if the sender's epoch was this one
  adopted @3 :UInt64;         # heartbeat: every OSD that may serve has at least this epoch. A new primary serves only
                              # once this reaches its group's epoch, because older primaries have stopped by then.
  wantHeld @6 :Bool;          # heartbeat: the metadata was restored; send the newest map that you have acted on (Heartbeat.held)
  nearlyFull @4 :List(UInt32);  # pools with a nearly full OSD: clients must not buffer writes to them
  freeing @5 :Bool;           # to clients: space of deleted chunks is waiting to be freed, or soon may be
  clockNs @7 :Int64;          # to clients: the time of day at the MDS. 0: this MDS does not know Setattr.heldNs
  seal @8 :Data;              # heartbeat: the newest seal of the audit trail, for the OSD to keep
  keptLeases @9 :UInt32;      # to clients: keep unused leases only up to this number of leases in all
  settings @10 :List(Setting);  # heartbeat: all stored values that apply to this OSD. Absent: no news.
                              # To clients: their rate limits. Absent: none.
  struct Setting { name @0 :Text; value @1 :Text; }
  wantsLoad @11 :Bool;        # to clients: an administrator is watching, so send Activity.load
}

struct MdsPush {
  union {
    mapChanged @0 :UInt64;    # epoch
    recall @1 :Recall;
    lockGranted @2 :LockGrant;
    accessed @3 :List(UInt64);  # other sessions have read these inodes, so the receiver's cached atimes are stale. Its
                                # leases and other cached state stay valid. Neither answered nor resent.
    lockProbe @4 :LockProbe;    # answered by lockProbed once all completed closes are reported to the MDS
    grouped @5 :Void;           # at the start of a connection: this MDS leads a group (group.capnp)
  }
}

struct LockGrant {
  id @0 :UInt64;              # of the wait
  serial @1 :UInt64;          # as in LockReply
  barrier @2 :UInt64;         # as in MdsReply; with a shared lease, the receiver may write without another request
}

struct Recall {
  ino @0 :UInt64;
  serial @1 :UInt64;          # of the last lease on it that this session was granted
  toRead @2 :Bool;            # a read lease may be kept; otherwise all is to be returned
}

struct StatusReply {
  struct Mds { id @0 :UInt32; addr @1 :Text; role @2 :Text; pid @3 :UInt32; activity @4 :Activity;
               host @5 :Text; outOfSync @6 :Bool; }  # `host`: of followers only
  struct PoolUse { id @0 :UInt32; chunks @1 :UInt64; bytes @2 :UInt64; }
  struct Client { id @0 :UInt64; addr @1 :Text; mount @2 :Text; pid @3 :UInt32; leases @4 :UInt32; host @5 :Text;
                  activity @6 :Activity; key @7 :UInt64;  # `key`: as in Command
                  openFiles @8 :UInt32; locks @9 :UInt32; silentMs @10 :UInt32; }
  map @0 :Types.ClusterMap;
  mds @1 :List(Mds);
  pools @2 :List(PoolUse);
  clients @3 :List(Client);
  problems @4 :List(Text);
  health @5 :Text;            # ok | degraded | unavailable
  inodes @6 :UInt64;
  garbageChunks @7 :UInt64;   # deleted, space not given back yet
  host @8 :Text;              # of this MDS
  recovery @9 :Recovery;
  scrub @10 :Scrub;           # over all OSDs: summed counters, and the earliest oldestNs
  down @11 :List(DownOsd);
  connections @12 :Connections;   # to this MDS
  struct Connections { open @0 :UInt32; proven @1 :UInt32; encrypted @2 :UInt32; keyFile @3 :Text; keyRequired @4 :Bool; }
  disks @13 :List(Disk);      # those with bad blocks
  notices @14 :List(Text);    # information for administrators that is not a current problem
  struct Disk { osd @0 :UInt32; badBlocks @1 :UInt64; lastBadNs @2 :Int64; }  # as in Heartbeat
  osds @15 :List(ActiveOsd);  # OSDs that have reported since this MDS started
  tierds @16 :List(Tierd);    # the cairn-tierd daemons that are running
  struct Tierd { host @0 :Text; pid @1 :UInt32; version @2 :Text; }
  struct ActiveOsd { osd @0 :UInt32; activity @1 :Activity; }
  struct DownOsd { osd @0 :UInt32; forMs @1 :UInt64; }  # as far as this MDS knows since it was started
  struct Recovery { chunksLeft @0 :UInt64; bytesLeft @1 :UInt64; bytesPerSec @2 :UInt64; }
}

# ---- quotas: mds/quota/README.md ----

struct QuotaOwner {
  union {
    user @0 :UInt32;
    group @1 :UInt32;
    defaultUser @2 :Void;     # the limits of each user who has none of their own
    defaultGroup @3 :Void;
  }
}

struct QuotaSet {
  const keep :UInt64 = 0xffffffffffffffff;  # leaves a limit as it is; 0 removes the limit
  dir @0 :UInt64;
  softBytes @1 :UInt64 = .QuotaSet.keep;
  hardBytes @2 :UInt64 = .QuotaSet.keep;
  softInodes @3 :UInt64 = .QuotaSet.keep;
  hardInodes @4 :UInt64 = .QuotaSet.keep;
  graceSec @5 :UInt32;        # 0: leaves it as it is
  owner @6 :QuotaOwner;       # its quota in the scope `dir`; `dir` 0: in the whole filesystem. See `knowsScopes`
  subdirs @7 :Bool;           # sets the default for the subdirectories of `dir`
}

struct QuotaRemove {
  dir @0 :UInt64;
  owner @1 :QuotaOwner;       # as in QuotaSet
  subdirs @2 :Bool;           # removes the default for the subdirectories of `dir`
}

struct QuotaReserve {
  ino @0 :UInt64;
  size @1 :UInt64;            # the size that the file needs
  slack @2 :UInt64;           # further bytes that the sender would like to have
  patient @3 :Bool;           # if other files may soon free enough, the MDS replies kBusyTryLater instead of kQuota
}

struct QuotaList {
  ino @0 :UInt64;             # lists the quotas that apply to this inode; 0: all
  after @1 :UInt64;           # the last `dir` of the previous page
  subdirs @2 :Bool;           # instead, lists the quotas of `ino` itself and of its subdirectories
  scopes @3 :Bool;            # lists only scopes: all of them, or the one that covers `ino`
}

struct OwnerQuotaList {
  only @0 :QuotaOwner;        # absent: all owners, for administrators
  after @1 :QuotaOwner;       # the last owner of the previous page
  ino @2 :UInt64;             # lists the quotas in the scope that covers this inode; 0: in the whole filesystem
}

struct QuotaReport {
  struct Meter { used @0 :UInt64; soft @1 :UInt64; hard @2 :UInt64; graceEndsNs @3 :Int64; }  # 0: none
  struct Entry {
    dir @0 :UInt64;
    path @1 :Data;
    graceSec @2 :UInt32;
    bytes @3 :Meter;
    inodes @4 :Meter;
    owner @5 :QuotaOwner;     # instead of `path`; `dir` is then the scope, or 0
    ownLimits @6 :Bool;       # false if the limits are a default; for a directory, see `knowsSubdirs`
    subdirs @7 :Entry;        # the default for the subdirectories of `dir`, without a usage; absent: none
    scope @8 :Bool;           # users or groups have quotas in `dir`
    unlinkedBytes @9 :UInt64; # the part of `bytes.used` that open files without a name hold; only for a directory
  }
  entries @0 :List(Entry);
  more @1 :Bool;              # another page follows
  counting @2 :Bool;          # a recount is in progress, so the usage may be out of date
  clockNs @3 :Int64;          # the time of day at the MDS
  ownerQuotas @4 :Bool;       # users or groups have quotas; otherwise their usage is not counted
  knowsSubdirs @5 :Bool;      # false from an older MDS, which ignores `subdirs` and sets no `ownLimits` for a directory
  knowsScopes @6 :Bool;       # false from an older MDS, which takes each quota of an owner for the whole filesystem
}

# ---- the trash: mds/trash/README.md. The MDS checks the rights of MdsRequest.caller. ----

struct TrashSet {
  dir @0 :UInt64;
  keepSec @1 :UInt32;         # 0: files that are removed below `dir` are not kept
  maxBytes @2 :UInt64;        # 0: no limit
  unset @3 :Bool;             # the setting of the directory above applies again
}

struct TrashBin {
  dir @0 :UInt64;
  path @1 :Data;              # empty if the directory is removed
  state @2 :Text;             # on, off or unset
  keepSec @3 :UInt32;
  maxBytes @4 :UInt64;
  entries @5 :UInt64;
  bytes @6 :UInt64;
  oldestNs @7 :Int64;         # 0: no entries
}

struct TrashRef {
  dir @0 :UInt64;             # the directory from which the name was removed
  id @1 :UInt64;
}

struct TrashList {
  via @0 :UInt64;             # a directory that the caller has reached
  dir @1 :UInt64;             # `via`, or a removed directory below it
  after @2 :UInt64;           # 0, or TrashPage.next
  name @3 :Data;              # not empty: only entries with this name
  limit @4 :UInt32;
}

struct TrashPage {
  struct Entry {
    id @0 :UInt64;
    name @1 :Data;
    attr @2 :Types.Attr;
    timeNs @3 :Int64;         # of the removal
    uid @4 :UInt32;           # these three identify the removing process
    session @5 :UInt64;
    pid @6 :UInt32;
  }
  struct Loss {               # as in Entry
    timeNs @0 :Int64;
    session @1 :UInt64;
    pid @2 :UInt32;
  }
  entries @0 :List(Entry);    # the oldest first
  next @1 :UInt64;            # 0: this page is the last
  hidden @2 :UInt32;          # the number of other users' entries that this page leaves out
  loss @3 :Loss;              # the latest removal from the directory whose entry was purged; absent: none
}

struct TrashRestore {
  dir @0 :UInt64;
  id @1 :UInt64;
  name @2 :Data;              # the name to create in `dir`
  groups @3 :List(UInt32);    # the caller's supplementary groups
}

struct TrashPurge {
  via @0 :UInt64;             # these two as in TrashList
  dir @1 :UInt64;
  ids @2 :List(UInt64);       # at most 256
}

# ---- expiry of unused files: mds/expiry/README.md ----

struct ExpiryRef {
  dir @0 :UInt64;
}

struct ExpirySet {
  dir @0 :UInt64;
  afterSec @1 :UInt32;        # 0: nothing below `dir` expires
  ignoreReads @2 :Bool;
  dirsFrom @3 :UInt16;        # empty directories expire from this depth on; 0: never
  now @4 :Bool;               # the time before this command counts towards a file's age
}

struct ExpiryRule {
  rule @0 :ExpirySet;
  path @1 :Data;
  firstDueNs @2 :Int64;       # the rule removes nothing before this time; 0: that time has passed
  passedNs @3 :Int64;         # the end of the last pass; 0: this leader has finished none
  inUse @4 :UInt64;           # due files that the last pass kept for a client
  removed @5 :UInt64;         # these two count since this server became the leader
  removedBytes @6 :UInt64;
}

struct ExpiryList {
  dir @0 :UInt64;
  cookie @1 :UInt64;          # 0, or ExpiryPage.next
  withinSec @2 :UInt32;       # lists the names that are due now, or within this time
  trial @3 :ExpirySet;        # if present, the reply assumes that this rule was set
}

struct ExpiryPage {
  struct Due { name @0 :Data; dueNs @1 :Int64; size @2 :UInt64; uid @3 :UInt32; isDirectory @4 :Bool; }
  struct Subdirectory { name @0 :Data; ino @1 :UInt64; }
  due @0 :List(Due);
  subdirectories @1 :List(Subdirectory);  # those under the same rule
  next @2 :UInt64;            # 0: this page is the last
  ruled @3 :Bool;             # false: nothing expires in this directory
}

# ---- write-once directories: mds/worm/README.md ----

struct WormSet {
  dir @0 :UInt64;
  keepSec @1 :UInt32;         # the retention; the largest value means forever. 0: as before
  afterSec @2 :UInt32;        # a file is sealed after this time without a change. 0: as before, or an hour
}

struct WormSeal {
  ino @0 :UInt64;
  forSec @1 :UInt32;          # the retention lasts at least this long from now on; the largest value means forever
}

struct WormRelease {
  ino @0 :UInt64;
}

struct WormEntry {            # the key of an entry in the queue
  top @0 :UInt64;
  dueNs @1 :Int64;
  file @2 :UInt64;
  dir @3 :UInt64;
}

struct WormDir {
  rule @0 :WormSet;
  path @1 :Data;              # empty if the directory is removed
}

# ---- settings of the running cluster: cairn-config(7) ----

struct ConfigChange {
  name @0 :Text;
  value @1 :Text;
  osd @2 :UInt32;             # the scope: at most one of these three; none: all daemons
  host @3 :Text;
  deviceClass @4 :Text;
  forSec @5 :UInt32;          # 0: no end
  lapsed @6 :Bool;            # configUnset: only if the value's time has run out, or its OSD was removed
}

struct ConfigReport {
  stored @0 :List(ConfigChange);  # on the first page; `forSec` is the time that is left
  daemons @1 :List(Daemon);
  next @2 :UInt32;            # 0: this page is the last
  struct Daemon {
    name @0 :Text;            # mds.1, osd.3
    state @1 :Text;           # up, down, too old, or not heard
    settings @2 :Types.UsedSettings;
  }
}

# ---- the disks of OSDs: common/cluster/disk_report.h explains the fields ----

struct DiskDevice {
  name @0 :Text;
  model @1 :Text;
  serial @2 :Text;
  smart @3 :Smart;
  struct Smart {
    failed @0 :Bool;
    ageSec @1 :UInt32;
    celsius @2 :Int64 = -1;   # -1: unknown, as in the following fields
    wearPercent @3 :Int64 = -1;
    reallocated @4 :Int64 = -1;
    pending @5 :Int64 = -1;
    mediaErrors @6 :Int64 = -1;
  }
}

struct DiskReport {
  devices @0 :List(DiskDevice);
  readUs @1 :UInt64;
  writeUs @2 :UInt64;
  serviceUs @3 :UInt64;
  ioErrors @4 :UInt64;
  muted @5 :Bool;
}

struct OsdDevices {
  osd @0 :UInt32;
  devices @1 :List(DiskDevice);  # without `smart`
}

struct DiskPage {
  osds @0 :List(Osd);
  next @1 :UInt32;            # 0: this page is the last
  struct Osd {
    id @0 :UInt32;
    report @1 :DiskReport;    # the last one
    heard @2 :Bool;           # false: this MDS has no report, and knows only the names of the devices
    slow @3 :Bool;
    warning @4 :Text;
  }
}

# ---- the audit trail: mds/audit/README.md ----

struct Caller {
  # The requesting process, as its machine describes it. Unknown ids have all bits set.
  uid @0 :UInt32 = 0xffffffff;
  gid @1 :UInt32 = 0xffffffff;
  loginUid @2 :UInt32 = 0xffffffff;
  pid @3 :UInt32;
  process @4 :Data;
  host @5 :Text;              # only without a session
}

struct AuditChange {
  struct Start {
    on @0 :Bool;
    last @1 :UInt64;          # the newest record in the files, and its head: restored metadata continues there
    head @2 :Data;
    seal @3 :Data;            # the newest in the files
    settings @4 :Text;
  }
  ino @0 :UInt64;
  union {
    read @1 :Data;            # from clients: `ino` is opened for reading, or this path of the view `ino`
    unlinked @2 :Data;        # from clients: this path of the view `ino` was removed
    watch @3 :Bool;           # from administrators: starts or stops recording reads below the directory `ino`
    start @4 :Start;          # from the leader, as are the following
    seal @5 :Data;
    archived @6 :UInt64;      # records up to this one are durable in files
    fillNames @7 :UInt32;     # indexes this many more of the names created while the trail was off
  }
}

struct AuditRequest {
  struct Search {
    # Conditions that are empty hold for all records.
    path @0 :Data;            # a pattern
    uid @1 :UInt32 = 0xffffffff;
    host @2 :Text;
    ops @3 :List(Text);
    ino @4 :UInt64;
    sinceNs @5 :Int64;
    untilNs @6 :Int64;
    oldestFirst @7 :Bool;
    from @8 :UInt64;          # the first record to look at; 0: the newest, or the oldest
    limit @9 :UInt32;
    watching @10 :Bool;       # admits keys below admin (mds.watch_role); they get reduced records
  }
  union {
    status @0 :Void;
    seal @1 :Void;            # seals all records and writes them to files; answered like status
    search @2 :Search;        # -> data, next, end, problems
    read @3 :DumpPart;        # of a file -> data
  }
}

struct AuditReply {
  struct File { first @0 :UInt64; bytes @1 :UInt64; }
  data @0 :Data;              # search: records, as in a block (common/audit/FORMAT.md)
  next @1 :UInt64;            # Search.from of the next request
  end @2 :Bool;
  problems @3 :List(Text);
  on @4 :Bool;
  last @5 :UInt64;            # the newest record
  seal @6 :Data;              # the newest
  files @7 :List(File);
  oldestNs @8 :Int64;
  spaceBytes @9 :UInt64;
  keepSec @10 :UInt64;
  refusesWhenFull @11 :Bool;
  forward @12 :Text;
  forwarded @13 :UInt64;      # the newest record that the receiver has
  watched @14 :List(Data);    # paths
}

# ---- the cluster's history (mds/history/README.md) ----

struct HistoryEvent {
  id @0 :UInt64;              # grows from event to event; at least timeNs / 1000
  timeNs @1 :Int64;
  enum Phase { once @0; begin @1; end @2; }  # an alert begins and ends
  phase @2 :Phase;
  kind @3 :Text;              # cairn-history(7) lists them
  subject @4 :Text;           # such as "osd.3", or a pool's name; may be empty
  host @5 :Text;
  text @6 :Text;
  osd @7 :UInt32;             # 0: none
  lastedSec @8 :UInt32;       # end, and in AlertList: the time since the alert began
  planned @9 :Bool;           # a maintenance explains the alert
}

struct HistoryAdd {
  events @0 :List(HistoryEvent);
  drop @1 :List(UInt64);      # ids of older events
}

struct AlertList {
  cluster @0 :Text;
  health @1 :Text;            # as in StatusReply
  alerts @2 :List(HistoryEvent);  # those that have not ended, each with its present text
  more @3 :UInt32;            # the number of alerts that did not fit
}

# ---- the command log ----

struct Command {
  # One log record. It holds all inputs of apply(), whose result depends only on the state and this record.
  timeNs @0 :Int64;           # chosen by the leader, never runs backwards within a log
  session @1 :UInt64;
  seq @2 :UInt64;
  ackedBelow @3 :UInt64;
  random @4 :UInt64;
  mutation @5 :Mutation;
  openBy @6 :List(UInt64);    # remove and rename: sessions that have the victim open, as the leader knows
  answered @7 :List(SeqRange);
  onlyIfDone @8 :Bool;        # see MdsRequest
  caller @9 :Caller;          # as in MdsRequest
  address @10 :Text;          # of the connection that the request came over; empty: from the leader
  overflowPool @11 :UInt32;   # make, allocChunks: new chunks go to this pool, because the file's is full
  key @12 :UInt64;            # the client key that the connection has proved (ClientKey.id); 0: none
  struct Scarce { osd @0 :UInt32; chance @1 :UInt16; }
  scarce @13 :List(Scarce);   # make, allocChunks, tier: new chunks avoid these OSDs (mds/cluster/scarcity.h)
  rules @14 :UInt16;          # the leader's kCommandRules; a program with lower rules refuses the command
  batched @15 :Batched;       # as in MdsRequest
}

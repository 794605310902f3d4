@0xb3a1c0de00000012;
# The state that a mount passes to its successor at `cairn reload` or after a crash (client/fuse/README.md). It exists
# only in memory. Version 1 began with the commit "mount: hand a running mount over to a new program".

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::schema");
using Types = import "types.capnp";
using Mds = import "mds.capnp";

struct Handover {
  # A program accepts all versions up to its own. Raise the version if an older program must not ignore a new field.
  const newest :UInt32 = 1;
  version @0 :UInt32;
  program @1 :Program;
  edge @2 :Edge;            # absent in the trial, like the next two
  core @3 :Core;
  views @4 :List(View);
  failure @5 :Data;         # why the old program takes its own mount over again; empty after a successful start
  restart @6 :Restart;      # only after a crash; `edge` and `core` then list no files, leases or locks
  device @7 :Data;          # of the mount, as MAJ:MIN; empty in the trial, after a crash, and from older programs

  struct Restart {
    # `version` also covers the layout of the two files.
    notesFd @0 :Int32;      # slots of CrashFact
    requestsFd @1 :Int32;   # slots with the first bytes of the kernel's requests
    session @2 :UInt64;     # the mount's last session, and the process that opened it
    pid @3 :UInt32;
    device @4 :Data;        # of the mount, as MAJ:MIN
  }

  struct Program {
    # How the mount was started. All paths are absolute.
    path @0 :Data;          # of the executable
    source @1 :Data;
    directory @2 :Data;
    options @3 :List(Data);
    tolerant @4 :Bool;      # unknown options are ignored
    configFile @5 :Data;    # empty: the default one, if it exists
    settings @6 :List(Data);
    keyFile @7 :Data;       # the key of the session; empty if there is none
    keyNamedByServer @8 :Bool;
    keyMet @9 :Bool;        # ClusterKeys::hasMet()
    keyRequired @10 :Bool;
    keyId @11 :UInt64;      # of a client key; 0 for the cluster's key
    exitNoteFd @12 :Int32 = -1;
  }

  struct Edge {
    fuseFd @0 :Int32;
    init @1 :Data;                # the kernel's FUSE_INIT request
    top @2 :UInt64;
    lookups @3 :List(Lookup);
    files @4 :List(OpenFile);     # in the order of Core.handles
    directories @5 :List(OpenDirectory);
    lockWaits @6 :List(Data);     # unanswered FUSE_SETLKW requests, oldest first
    request @7 :UInt64;           # the id of the unanswered request for this reload
    pausedAtNs @8 :Int64;         # CLOCK_MONOTONIC
    suspendedNs @9 :Int64;        # FuseEdge::suspended_; 0 from an older release costs one needless invalidation

    struct Lookup {
      ino @0 :UInt64;
      count @1 :UInt64;
      generation @2 :UInt32;
      type @3 :UInt32;  # the S_IFMT bits; 0 if this and the generation are unknown
      replaced @4 :Bool;
    }
    struct OpenFile {
      id @0 :UInt64;
      closed @1 :Bool;
      setId @2 :Bool;
      writable @3 :Bool;
      direct @4 :Bool;
    }
    struct OpenDirectory {
      id @0 :UInt64;
      ino @1 :UInt64;
      quiet @2 :Bool;
      namesSnap @3 :Bool;
    }
  }

  struct Core {
    session @0 :Session;
    map @1 :Types.ClusterMap;
    barrier @2 :UInt64;
    leases @3 :Leases;
    files @4 :List(File);         # those that are open, or have had an error
    handles @5 :List(Handle);
    locks @6 :List(LockOwner);
    kept @7 :List(UInt64);        # FileTable::keep()
    toRelease @8 :List(UInt64);   # possibly open at the MDS, but not in the kernel
    accesses @9 :Accesses;
    changedLimits @10 :List(UInt64);  # read, write, requests; all bits set: as in the settings
  }

  struct Session {
    id @0 :UInt64;
    nextSeq @1 :UInt64;
    cluster @2 :Types.Uuid;
    timeline @3 :UInt64;
    root @4 :UInt64;
    swappedIds @5 :List(UInt32);  # UserMap::Ids
    passes @6 :List(Pass);

    struct Pass {
      ino @0 :UInt64;
      pass @1 :UInt64;
    }
  }

  struct Leases {
    read @0 :List(UInt64);
    write @1 :List(UInt64);
    lastSerial @2 :UInt64;
    validUntilNs @3 :Int64;       # CLOCK_MONOTONIC
    periodNs @4 :Int64;
    soft @5 :List(UInt64);        # a part of `read`
    suspendedNs @6 :Int64 = -1;   # CLOCK_BOOTTIME minus CLOCK_MONOTONIC at the save; -1: an older release
  }

  struct File {
    attr @0 :Types.Attr;
    leased @1 :Bool;              # `attr` was learned under the lease that is held
    dataStale @2 :Bool;           # the kernel's pages may be older than `attr`
    holes @3 :Bool;
    quotaGranted @4 :UInt64;
    # KernelState
    shownBytes @5 :UInt64;
    attrsKept @6 :Bool;
    writable @7 :Bool;
    sizeInDoubt @8 :Bool;
    cachedEnd @9 :UInt64;         # plus one; 0: none
    # ErrorSeq
    errors @10 :UInt64;
    errorCode @11 :UInt16;
    errorMessage @12 :Data;
    errorUnseen @13 :Bool;
    errorUnsynced @14 :Bool;
  }

  struct Handle {
    ino @0 :UInt64;
    flags @1 :Int32;
    opener @2 :Mds.Caller;
    seenByWrite @3 :UInt64;
    seenBySync @4 :UInt64;
    filledPages @5 :Bool;
    broken @6 :Bool;
  }

  struct LockOwner {
    locks @0 :List(Mds.FileLock); # of one owner, inode and space
    through @1 :List(UInt32);     # positions in Core.handles
  }

  struct Accesses {
    when @0 :UInt8;               # AccessPolicy
    directories @1 :Bool;
    unsent @2 :List(Access);

    struct Access {
      ino @0 :UInt64;
      atNs @1 :Int64;
    }
  }

  struct View {
    directory @0 :UInt64;
    kind @1 :Data;
    state @2 :UInt64;             # the hidden directory; 0 if the kind was unknown
    outdated @3 :Bool;            # the next lookup must load the view again
    timeline @4 :UInt64;
    uid @5 :UInt32;
    gid @6 :UInt32;
    places @7 :List(Place);       # the items that the kernel knows

    struct Place {
      ino @0 :UInt64;
      path @1 :Data;
      created @2 :Bool;
      directory @3 :Bool;
      takesInput @4 :Bool;
      permanent @5 :Bool;
      size @6 :UInt64;
      mtimeNs @7 :Int64;
      version @8 :UInt64;
      file @9 :Types.Attr;        # only for a stored file
    }
  }
}

@0xb3a1c0de00000010;
# Tiering (mds/tiering/README.md): the bodies of MdsRequest.tier, MdsReply.tier and Mutation.tier.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::schema");
using Types = import "types.capnp";

struct TierRule {
  # The fields are described in common/tiering/rule.h.
  struct Stage { pool @0 :UInt32; afterMs @1 :UInt64; byMtime @2 :Bool; largerBytes @3 :UInt64; }
  stages @0 :List(Stage);
  highPercent @1 :UInt8;
  lowPercent @2 :UInt8;
  overflow @3 :Bool;
  heatReads @4 :UInt8;
  heatPeriodMs @5 :UInt64;
}

struct TierPin {
  pool @0 :UInt32;            # 0: no pin
  untilNs @1 :Int64;          # 0: for ever
  byHeat @2 :Bool;
}

struct TierPolicy {
  # The rule and the pin of one inode.
  ino @0 :UInt64;
  rule @1 :TierRule;
  pin @2 :TierPin;
  directory @3 :Bool;
  path @4 :Data;              # empty: not known, or not asked for
}

struct TierRequest {
  union {
    state @0 :State;            # -> state
    policies @1 :Policies;      # -> policies
    inherited @2 :Inherited;    # -> policies: those of the inode and of the directories above it, the outermost first
    list @3 :Listing;           # -> listing
    set @4 :TierSet;
    pause @5 :Bool;
    beginMove @6 :BeginMove;    # -> move
    # These two fail with kLeaseLost if the file has changed, and with kBusyTryLater if the MDS has
    # ended the move. Its copies are then garbage.
    renewMove @7 :UInt64;
    finishMove @8 :FinishMove;
    dropMove @9 :UInt64;
    users @10 :Users;           # -> users
    replacePool @11 :TierReplacePool;
    path @12 :UInt64;           # of an inode -> path
  }
  struct State {
    report @0 :TierReport;      # from cairn-tierd
    withMap @1 :Bool;
  }
  struct Policies {
    after @0 :UInt64;           # inode
    filePaths @1 :Bool;         # paths of files too, each of which costs a listing of its directory
  }
  struct Inherited {
    ino @0 :UInt64;
    directory @1 :UInt64;       # used if the inode does not know its directory
    paths @2 :Bool;
  }
  struct Listing {
    ino @0 :UInt64;             # for a file, the listing holds only that file
    cookie @1 :UInt64;
    knownVersion @2 :UInt64;    # if the directory still has this version, the answer has no entries
  }
  struct BeginMove {
    ino @0 :UInt64;
    indexes @1 :List(UInt32);   # ascending, at most 16
    pool @2 :UInt32;
    hold @3 :Bool;              # clients wait for the file until the move ends, for 5 s at most
    pausable @4 :Bool;
    source @5 :UInt32;          # of a migration: only chunks of this pool move, also in the trash
    near @6 :List(UInt64);      # of a deduplication: for each index, the chunk in whose group the copy is lent. The
                                # chunks must be in `pool` already. An MDS that does not know this field answers id 0.
    kept @7 :UInt64;            # move this chunk, which only snapshots hold, and not the file's own.
                                # `indexes` must then have exactly one entry.
  }
  struct FinishMove {
    move @0 :UInt64;
    written @1 :List(Bool);     # for each copy: data was stored in it
  }
  struct Users {
    # One page of a search for the records that name a pool.
    enum Kind { none @0; layouts @1; files @2; snapshots @3; kept @4; }
    pool @0 :UInt32;
    kind @1 :Kind;              # none: only the counts. kept: `files` lists the chunks that only snapshots hold.
                                # Its entries have only `ino` and `chunks`. Chunks are sorted by index, then oldest first.
    cursor @2 :Data;            # from the previous page; empty: the first page
  }
}

struct TierReplacePool {
  # In the layouts, rules and pins of these inodes. Inodes that are gone are left out.
  from @0 :UInt32;
  to @1 :UInt32;
  inodes @2 :List(UInt64);      # at most 256
}

struct TierSet {
  ino @0 :UInt64;
  union {
    rule @1 :TierRule;
    pin @2 :TierPin;
    clear @3 :Void;             # rule and pin
    unpin @4 :Void;
    expire @5 :Void;            # the pin, if its time is over
  }
}

struct TierReport {
  # The status of one cairn-tierd. Counters run from its start.
  struct Pool { id @0 :UInt32; dueFiles @1 :UInt64; dueBytes @2 :UInt64; movedFiles @3 :UInt64; movedBytes @4 :UInt64; }
  id @0 :UInt64;
  host @1 :Text;
  pid @2 :UInt32;
  pools @3 :List(Pool);         # as targets
  passes @4 :UInt64;
  passNs @5 :Int64;             # when the last pass began
  scanMs @6 :UInt64;            # of the last pass that listed every directory, as is `files`
  files @7 :UInt64;
  lostCopies @8 :UInt64;
  linkedFiles @9 :UInt64;       # files not moved because the policies of their hard links disagree
  problems @10 :List(Text);
  release @11 :Text;            # as Activity.version
}

struct TierEntry {
  # A regular file or a directory.
  name @0 :Data;
  ino @1 :UInt64;
  directory @2 :Bool;
  nlink @3 :UInt32;
  size @4 :UInt64;
  atimeNs @5 :Int64;
  mtimeNs @6 :Int64;
  ctimeNs @7 :Int64;
  density @8 :Float32 = 1;      # the fraction of its chunks' space that holds data
  chunkCount @9 :UInt32;
  chunks @10 :List(Types.ChunkRef);  # those with an index below 16
  policy @11 :TierPolicy;       # null: it has none of its own
  uncounted @12 :Bool;          # it may have holes that `density` does not show
}

struct TierCopy {
  from @0 :Types.ChunkRef;
  to @1 :Types.ChunkRef;
}

struct TierReply {
  union {
    none @0 :Void;
    state @1 :State;
    policies @2 :List(TierPolicy);  # to `policies`: empty at the end
    listing @3 :Listing;
    move @4 :Move;
    users @5 :Users;
    path @6 :Data;              # empty: not known
  }
  struct Users {
    struct Snapshot { directory @0 :UInt64; name @1 :Data; }
    cursor @0 :Data;            # of the next page; empty: the end
    layoutCount @1 :UInt64;     # in the whole pool
    chunkCount @2 :UInt64;      # likewise, with the chunks that wait to be freed
    layouts @3 :List(UInt64);   # inodes
    files @4 :List(TierEntry);  # with chunks of the pool at any index; a file may continue on the next page
    heldChunks @5 :UInt64;      # chunks of this page that only snapshots hold
    snapshots @6 :List(Snapshot);  # those that hold them
  }
  struct State {
    nowNs @0 :Int64;
    paused @1 :Bool;
    version @2 :UInt64;         # changes with every rule and pin
    clientUs @3 :UInt64;        # how long the MDS and the OSDs have served requests of clients, in sum
    daemons @4 :List(TierReport);  # ascending by id
    map @5 :Types.ClusterMap;
  }
  struct Listing {
    entries @0 :List(TierEntry);
    cookie @1 :UInt64;          # of the next request; 0: the end
    version @2 :UInt64;
  }
  struct Move {
    id @0 :UInt64;              # 0: none of the chunks is left to move
    copies @1 :List(TierCopy);
    file @2 :TierEntry;         # after writers have flushed; without name, chunks and policy
    base @3 :UInt64;            # with `kept`: a similar chunk in the copy's placement group; 0: none
  }
}

struct TierCommand {
  # From the leader.
  union {
    set @0 :TierSet;
    pause @1 :Bool;
    lend @2 :Lend;              # -> MdsReply.chunks
    release @3 :List(UInt64);   # lent chunks become garbage
    switchChunks @4 :Switch;
    redo @5 :List(Switch);      # switches that newer metadata made, after a restore
    replacePool @6 :TierReplacePool;
    switchKept @7 :Switch;      # like switchChunks, for chunks that only snapshots hold
  }
  struct Lend { pool @0 :UInt32; count @1 :UInt32; near @2 :List(UInt64); }  # `near`: as in BeginMove
  struct Switch { ino @0 :UInt64; copies @1 :List(TierCopy); evenInTrash @2 :Bool; }
}

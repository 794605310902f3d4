@0xb3a1c0de00000003;
# Requests to an OSD and its replies. File data travels as the frame's raw payload, never inside these messages.
#
# Checksums: `crcs` has one little-endian CRC32C (4 bytes) for each 4 KiB block of the chunk that the payload touches.
# The CRC of a partial block covers only the payload's bytes. Every receiver of a payload verifies it.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::schema");
using Types = import "types.capnp";

#
# Erasure-coded pools: clients address byte ranges of chunks at the primary, as in replicated pools. Between OSDs, a
# chunk id means the receiver's shard of the chunk (PgInfo.shards), and a block of a shard is called a row. An id with
# the top bit set means the corresponding staged chunk.

struct OsdRequest {
  pool @0 :UInt32;
  pg @1 :UInt32;
  pgEpoch @2 :UInt64;      # the sender's epoch of this PG; older than ours -> kStaleEpoch
  union {
    read @3 :Read;         # primary only
    write @4 :Write;       # primary only; the reply means durable on every in-sync replica
    zero @5 :Zero;         # primary only; durable likewise
    remove @6 :RemoveChunks;     # from the MDS, to the primary; durable likewise; idempotent
    allocate @7 :Zero;     # primary only; reserves space: later writes there do not fail for lack of it
    extents @8 :Extents;   # primary only; where data is, for SEEK_DATA / SEEK_HOLE. From the primary: of a member's shard
    stat @9 :Stat;         # any member
    replicate @10 :Replicate;  # from the primary, to the others
    list @11 :Inventory;        # any member: the chunks it stores, for fsck
    ping @12 :Void;
    clone @15 :Clone;      # primary only; durable likewise
    changes @16 :Changes;  # from the primary to members: lists their changed chunks
    digest @17 :Digest;    # from the primary to members, and from fsck: hashes to compare copies
    fetch @18 :Read;       # from the primary to members: reads data that the primary has lost
    staged @20 :Stat;      # from the primary to members: lists their staged stripe changes
    damaged @21 :Inventory; # from tools: the lost data in the groups that this OSD leads. From the primary to members:
                            # their chunks of the group with unreadable blocks, without ranges.
    scrub @19 :ScrubRequest;   # from tools: all groups that it leads are due now; answered at once
    places @26 :Places;    # from the primary, to the others: which blocks their chunks share
    incarnation @24 :Void; # which run of the daemon answers here
    awaited @22 :Void;     # from tools: members of the group whose replies this OSD awaits; answered at once
    seals @25 :Void;       # from tools: the seals of the audit trail that this OSD keeps
    recentReads @28 :UInt64; # from tools: chunks that clients read within so many milliseconds
    offer @29 :UInt8;      # from a former member, to the primary: it still has old data of this shard. Answer: needed
    salvage @30 :Salvage;  # from the primary, to any OSD. Answer: read, or checksum if the block is damaged
    readCopy @32 :Read;    # any in-sync member of a replicated group: its own data, valid only as Referral says
    point @33 :Point;      # from movers: asks for a recovery point in the bucket; answered at once
  }
  session @13 :UInt64;     # of the client that asks; 0 for daemons. A fenced one -> kSessionExpired (ClusterMap.fence)
  mapEpoch @14 :UInt64;    # an OSD with an older map gets a newer one before it serves this
  written @23 :Bool;       # read, write, zero, allocate, extents, clone: the (target) chunk is known to hold data. If
                           # it is missing, the OSD returns kStale instead of reading zeros or creating it.
  background @27 :Bool;    # read, write, extents, clone: from a mover; it does not count as load of clients
  permit @31 :UInt64;      # from a confined key: the MDS's proof that the (target) chunk lies in the key's realm
}

struct Read {
  chunk @0 :UInt64;
  offset @1 :UInt32;       # multiples of 4 KiB
  length @2 :UInt32;       # at most 4 MiB
  ino @3 :UInt64;          # of the file, for recentReads; 0: the read does not count
  near @4 :UInt32;         # an in-sync member that the client prefers; the primary may answer with a referral. 0: none
  nearFailed @5 :Bool;     # the read is repeated because that member gave no valid data
  nearDamaged @6 :Bool;    # that member answered kCorrupt
  cached @7 :Bool;         # fetch only: the data is for a client, so the member may use its read cache
}

struct Write {
  chunk @0 :UInt64;
  offset @1 :UInt32;       # any byte
  length @2 :UInt32;       # = payload bytes, at most 4 MiB
  crcs @3 :Data;
}

struct Zero {
  # Bytes read as zero afterwards; whole blocks give their space back.
  chunk @0 :UInt64;
  offset @1 :UInt32;
  length @2 :UInt32;       # up to the end of the chunk
}

struct Clone {
  # The target's blocks read as the source's afterwards; no data moves, the OSDs share the blocks. Both chunks are of this
  # request's group. kStale also if the source was never written: it may have been removed.
  source @0 :UInt64;
  sourceOffset @1 :UInt32; # multiples of 4 KiB
  target @2 :UInt64;
  targetOffset @3 :UInt32;
  length @4 :UInt32;       # up to the end of both chunks; in one chunk the ranges do not overlap
  sourceWritten @5 :Bool;  # the source is known to hold data: the primary recovers it if only other members have it
  sourcePermit @6 :UInt64; # as OsdRequest.permit
}

struct RemoveChunks {
  chunks @0 :List(UInt64);
}

struct Extents {
  chunk @0 :UInt64;
  offset @1 :UInt32;
}

struct Stat {
  chunk @0 :UInt64;
  own @1 :Bool;            # also compute StatReply.own, which reads the chunk's whole map
}

struct Replicate {
  # One mutation as the primary ordered it. Write payloads are whole blocks here.
  version @0 :UInt64;      # its number in the group; the chunk's version becomes this
  committed @6 :UInt64;    # every mutation up to this number is durable on every in-sync member, including the
                           # receiver; 0: no information
  union {
    write @1 :Write;
    zero @2 :Zero;
    allocate @3 :Zero;
    clone @4 :Clone;       # of the receiver's own blocks of the source
    remove @5 :RemoveChunks;   # chunk i has number version + i
    lose @7 :Zero;         # no member has a valid copy of these blocks: the receiver marks them damaged too
    fill @8 :Write;        # a write into holes; kExists if the range holds data. Remembered until it is committed.
    unfill @9 :Zero;       # undoes the fill with this number: its blocks become holes again
    none @10 :Void;        # only passes on `committed`
  }
}

struct Changes {
  # Chunks of the group whose last change has a number above `after`, ascending by (number, chunk).
  after @0 :UInt64;
  afterChunk @1 :UInt64;   # also chunks with number `after` and an id above this; 2^64-1 for none
  limit @2 :UInt32;
  sizes @3 :Bool;          # also return their block counts
  shares @4 :Bool;         # also return whether they share blocks
}

struct ScrubRequest {
  deep @0 :Bool;           # read and compare every block; otherwise chunks, versions and sizes
}

struct Digest {
  chunk @0 :UInt64;
  offset @1 :UInt32;       # multiples of 4 KiB
  length @2 :UInt32;       # at most 4 MiB
}

struct Places {
  chunk @0 :UInt64;
  from @1 :UInt32;         # blocks
  to @2 :UInt32;
}

struct Salvage {
  # One block as the receiver has it, however old.
  chunk @0 :UInt64;
  block @1 :UInt32;
  shard @2 :UInt8;         # 0 in replicated pools
}

struct Point {
  # The sender repeats this request until the point is saved. kUnavailable while the OSD fails to save points.
  incarnation @0 :UInt64;  # the run of the OSD that received the data. Any other run may have lost it -> kStale
  record @1 :UInt64;       # the log record that the point must include; 0: the newest
}

struct Inventory {
  after @0 :UInt64;        # chunk id
  limit @1 :UInt32;
  shard @2 :UInt8;         # only chunks stored as this shard; 0 in replicated pools
  staged @3 :Bool;         # only the staged chunks, otherwise only the others
}

struct OsdReply {
  union {
    none @0 :Void;
    read @1 :ReadReply;
    extents @2 :ExtentsReply;
    stat @3 :StatReply;
    list @4 :ListReply;
    version @5 :UInt64;    # of a write, zero, allocate or clone
    changes @7 :ChangesReply;
    digest @8 :DigestReply;
    staged @9 :StagedReply;
    damaged @10 :DamagedReply;
    awaited @12 :List(Awaited);
    places @15 :PlacesReply;
    incarnation @13 :UInt64;   # as in Heartbeat
    seals @14 :Data;       # one after the other (common/audit/FORMAT.md)
    recentReads @16 :List(RecentRead);
    needed @17 :Bool;      # the group may have lost blocks: keep the data, and offer it again
    checksum @18 :UInt32;  # the CRC32C that the damaged block was written with
    referral @19 :Referral;
    point @20 :PointReply;
  }
  pgEpoch @6 :UInt64;      # ours, also with kStaleEpoch
  nearlyFull @11 :Bool;    # this store or, from a primary, a member's store is nearly full: do not buffer writes to
                           # this pool
  peerAddr @21 :Text;      # ping: this OSD's HOST:PORT in osd.peer_network, if it has one
}

struct PointReply {
  record @0 :UInt64;       # for the next request
  pending @1 :Bool;        # false if a point includes the record, or if this OSD saves no points
}

struct RecentRead {
  chunk @0 :UInt64;
  ino @1 :UInt64;
  agoMs @2 :UInt32;        # since its last read
}

struct Awaited {
  osd @0 :UInt32;
  forMs @1 :UInt64;        # time since the unanswered request was sent or, if it was given up, since then
}

struct ReadReply {
  # The payload is the range asked for, holes as zeros. A hole's checksum is that of a zero block.
  crcs @0 :Data;
  version @1 :UInt64;
  hole @2 :Bool;           # all zeros: no payload and no crcs were sent
}

struct Referral {
  # Describes the data of a read instead of sending it. The client then sends readCopy to Read.near, with the same
  # pgEpoch. It may use the reply only if both fields match.
  version @0 :UInt64;      # of the chunk
  crcs @1 :Data;           # as in ReadReply
}

struct ExtentsReply {
  struct Range { offset @0 :UInt32; length @1 :UInt32; }
  data @0 :List(Range);    # ascending, at most 1024, merged
  end @1 :UInt32;          # the answer covers the chunk from the offset asked up to here
}

struct StatReply {
  exists @0 :Bool;
  version @1 :UInt64;
  blocks @2 :UInt32;       # 4 KiB blocks stored
  own @3 :UInt32;          # blocks that no other chunk shares, and that removing this chunk would free
}

struct DamagedReply {
  # Ranges of chunks with no good copy on any member, or with too few good shards to rebuild them.
  chunks @0 :List(Chunk);  # ascending
  more @1 :Bool;
  struct Chunk { chunk @0 :UInt64; pool @1 :UInt32; pg @2 :UInt32; ranges @3 :List(ExtentsReply.Range); }
}

struct StagedReply {
  ops @0 :List(Op);
  struct Op {
    number @0 :UInt64;     # of the change
    fromRow @1 :UInt32;    # in blocks of a shard
    toRow @2 :UInt32;
    shards @3 :UInt32;     # bit i: it concerns shard i
    slot @4 :UInt32;       # where it lies in the staged chunk, in blocks
    zero @5 :Bool;         # the rows become holes
    source @6 :UInt64;     # the chunk from which the rows are cloned; 0: from the slot
    fill @7 :Bool;         # no slot: the rows were holes, and are written
    unread @8 :Bool;       # the slot's first block is damaged: only `slot` is known
  }
}

struct ListReply {
  chunks @0 :List(StatEntry);
  more @1 :Bool;
  struct StatEntry { chunk @0 :UInt64; version @1 :UInt64; blocks @2 :UInt32; pool @3 :UInt32; pg @4 :UInt32; }
}

struct ChangesReply {
  struct Change { chunk @0 :UInt64; version @1 :UInt64; removed @2 :Bool; blocks @3 :UInt32; shares @4 :Bool; }
  committed @0 :UInt64;    # the largest Replicate.committed that this member has received
  last @1 :UInt64;         # the largest number of any mutation here
  trimmed @2 :UInt64;      # removals up to this number may be missing from `changes`
  changes @3 :List(Change);
  more @4 :Bool;
}

struct PlacesReply {
  # Where the written blocks lie on the member's disk, in blocks. Two blocks with the same place are shared.
  struct Run { first @0 :UInt32; count @1 :UInt32; place @2 :UInt64; }
  runs @0 :List(Run);      # ascending
  version @1 :UInt64;      # of the chunk
  shares @2 :Bool;         # some places have another reference, not counting the staged chunk
}

struct DigestReply {
  exists @0 :Bool;
  version @1 :UInt64;
  hashes @2 :Data;         # 16 bytes for each block: the start of its SHA-256; zeros for a hole, ones for a damaged block
  end @3 :UInt32;          # the end of its last stored block, in bytes
}

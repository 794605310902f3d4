// Preserves the sharing of blocks between chunks when the chunks are recovered onto a joining
// member (the *joiner*). If the joiner already has a needed block in another chunk, the primary
// tells the joiner to clone that block, instead of reading and sending the data. osd/README.md
// describes the method.
//
// Invariants
//   - A clone request is sent only while its source and target ranges are locked. Under these
//     locks, the Sharer first proves that the joiner's copy of the source holds the bytes that the
//     target needs.
//   - A PlaceIndex only proposes a source; the proof is still required. The index describes the
//     disk of an in-sync member. It finds a chunk that shares the needed block with the target on
//     that disk.
//   - A clone goes only into holes of the joiner, so it overwrites none of the joiner's data.
//
// One reactor thread. Errors: those of MemberCalls, and those of the `copy` callback of bring().
#pragma once

#include <functional>

#include "osd/service/block_places.h"
#include "osd/service/equalizer.h"
#include "osd/service/erasure/shard_reader.h"

namespace cairn::osd {

class Sharer {
 public:
  // The references must outlive this object.
  Sharer(Env& env, Store& store, ChunkTable& chunks, const MapState& map, const GroupTable& groups,
         MemberCalls& members, Equalizer& equalizer, ShardReader& reader, Throttle& throttle)
      : env_(env),
        store_(store),
        chunks_(chunks),
        map_(map),
        groups_(groups),
        members_(members),
        equalizer_(equalizer),
        reader_(reader),
        throttle_(throttle) {}

  // Brings `blocks` of the joiner's chunk up to date by sending data. Returns the bytes sent.
  using Copy = std::function<Task<Result<uint64_t>>(BlockSet blocks)>;
  // Brings `blocks` of the joiner's chunk up to date. Uses clones where possible, and `copy` for
  // the other blocks. Requires: the caller has added `chunk` to `joiner.working`; `joiner` outlives
  // the call. Returns the bytes sent.
  Task<Result<uint64_t>> bring(GroupRef group, Joiner& joiner, ChunkId chunk, BlockSet blocks,
                               Copy copy);

 private:
  struct Job;
  struct Origin;
  struct Match;

  Result<void> chooseWitnesses(Job& job) const;
  Task<Result<ChunkPlaces>> ask(GroupId group, Holder member, ChunkId chunk, BlockRange blocks);
  Task<Result<std::vector<ChunkPlaces>>> askAll(GroupId group, std::vector<Holder> members,
                                                ChunkId chunk, BlockRange blocks);
  Task<Result<bool>> shares(const Job& job);
  Task<Result<std::set<ChunkId>>> sharingChunks(const Job& job, Holder witness);
  Task<Result<void>> updateIndexes(const Job& job);
  static std::vector<Origin> originsOf(const Job& job);
  Task<Result<void>> cloneAll(Job& job);
  Task<Result<void>> cloneFrom(Job& job, Match match);
  Task<Result<ReadData>> expected(const Job& job, BlockRange rows);
  Task<std::vector<uint32_t>> equalByHash(const Job& job, const Match& match, BlockRange rows);
  Task<Result<void>> sendClones(const Job& job, const Match& match, BlockSet blocks,
                                ChunkVersion version);
  static Task<Result<uint64_t>> copyRest(const Job& job, const Copy& copy);

  Env& env_;
  Store& store_;
  ChunkTable& chunks_;
  const MapState& map_;
  const GroupTable& groups_;
  MemberCalls& members_;
  Equalizer& equalizer_;
  ShardReader& reader_;
  Throttle& throttle_;
};

}  // namespace cairn::osd

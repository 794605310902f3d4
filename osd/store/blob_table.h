// Counts the references to the blocks in blobs (blob.h). A block without references is *dead*. A
// blob is freed when all its blocks are dead.
//
// The table is kept in memory only; Store::open() rebuilds it from the chunks' maps. A blob needs
// no entry while each of its blocks has exactly one reference. One reactor thread.
#pragma once

#include <map>
#include <vector>

#include "common/cluster/compression.h"
#include "osd/store/blob.h"
#include "osd/store/shared_places.h"

namespace cairn::osd {

// Each `run` below consists of blob addresses.
class BlobTable {
 public:
  // Adds a new blob, with one reference to each block.
  void create(Blob blob, PoolId pool);
  // Adds a reference to each block of the run. Requires: none of them is dead.
  void share(PhysRun run);
  // Drops a reference to each block of the run. If this frees the blob, appends its places to
  // `freed`.
  void release(PhysRun run, PoolId pool, std::vector<PhysRun>& freed);
  [[nodiscard]] bool isShared(PhysBlock address) const;
  [[nodiscard]] const CompressedSizes& sizes() const { return sizes_; }

  // To rebuild the table, call foundBlob() once for each blob, then foundRun() for that blob's
  // runs. Call finishScan() at the end.
  void foundBlob(Blob blob, PoolId pool);
  // Returns false if a block has several references and one of them is not flagged as shared.
  [[nodiscard]] bool foundRun(PhysRun run, bool flaggedShared, PoolId pool);
  void finishScan() { shared_.discountFirst(); }

 private:
  SharedPlaces shared_;
  std::map<PhysBlock, uint32_t> dead_;  // by the blob's address: a bit for each dead block
  CompressedSizes sizes_;
};

}  // namespace cairn::osd

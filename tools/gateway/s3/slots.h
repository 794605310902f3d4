// Assigns *slots* to the parts of a multipart upload. A slot is a range of the upload's *slot
// file*. The completed object can share that file's blocks. README.md describes the method. One
// reactor thread.
//
// Invariant: at most one request ever writes to a slot.
#pragma once

#include "tools/gateway/s3/call.h"
#include "tools/gateway/s3/upload.h"

namespace cairn::s3 {

inline constexpr const char* kSlotFile = "data";

// The right to write to one slot.
struct SlotClaim {
  File file;  // the slot file
  Slot slot;
  Attr placeholder;  // the empty file that stands for the part
};

// Returns nothing if the part must go into a file of its own.
Task<Outcome<std::optional<SlotClaim>>> claimSlot(Call& call, Upload upload, uint64_t number,
                                                  uint64_t length);
// Makes the slot's bytes durable, and then publishes them as the part `number`.
// Errors: kNoSuchUpload.
Task<Outcome<void>> publishSlot(Store& store, InodeId upload, uint64_t number, SlotClaim claim,
                                Record record);

// A quota counts the whole slot file, including unused slots. This function frees the unused slots:
// it moves the parts into files of their own, and removes the slot file. Requests that still write
// to a slot fail. Returns false if no slot is unused, or the copies would not fit. Requires: the
// upload's lock.
Task<Outcome<bool>> vacateSlots(Call& call, Attr upload);

}  // namespace cairn::s3

#include "tools/gateway/s3/slots.h"

#include <fcntl.h>
#include <sys/xattr.h>

#include <algorithm>
#include <map>

#include "client/core/quota_usage.h"

namespace cairn::s3 {

namespace {

constexpr const char* kSlotSizeXattr = "trusted.cairn.s3.slot-size";
constexpr const char* kLastSlotXattr = "trusted.cairn.s3.last-slot";
constexpr const char* kClaimSuffix = ".claim";
// Amazon's limits for each part but the last.
constexpr uint64_t kLeastSlotBytes = 5 * kMiB, kMostSlotBytes = 5 * kGiB;

std::string claimName(uint64_t number) {
  return std::to_string(number) + kClaimSuffix;
}

std::unexpected<Fault> uploadFault(const Error& error) {
  return vanished(error) ? noSuchUpload() : fail(Fault(error));
}

// Returns the number in an attribute of the upload, or 0. If the attribute is absent, first stores
// `proposal` unless that is 0. Of several proposals, the first one wins.
Task<Outcome<uint64_t>> agreedNumber(Store& store, InodeId upload, const char* name,
                                     uint64_t proposal = 0) {
  auto text = co_await store.fs.getxattr(upload, name);
  if (text) co_return gateway::wholeNumber(*text).value_or(0);
  if (text.error().code != Errc::kNoAttribute) co_return uploadFault(text.error());
  if (proposal == 0) co_return 0;
  auto set = co_await store.fs.setxattr(upload, name, std::to_string(proposal), XATTR_CREATE, false,
                                        store.caller);
  if (set) co_return proposal;
  if (set.error().code != Errc::kExists) co_return uploadFault(set.error());
  co_return co_await agreedNumber(store, upload, name);
}

// The bytes that the pool and all quotas still allow in `directory`.
Task<Outcome<uint64_t>> bytesLeftIn(Store& store, Attr directory) {
  auto left = co_await client::bytesLeftFor(store.fs, directory.ino, directory.uid, directory.gid);
  if (!left) co_return uploadFault(left.error());
  co_return *left;
}

// Returns the offset of the part's slot, or nothing if the part should not use it.
Task<Outcome<std::optional<uint64_t>>> slotOffset(Store& store, Attr upload, uint64_t number,
                                                  uint64_t length) {
  // The short last part may arrive first, but its length is rarely a round number.
  const bool typical =
      length >= kLeastSlotBytes && length <= kMostSlotBytes && (number == 1 || length % kMiB == 0);
  auto size = co_await agreedNumber(store, upload.ino, kSlotSizeXattr, typical ? length : 0);
  CO_TRY(size);
  if (*size == 0 && length >= kLeastSlotBytes) co_return std::nullopt;
  // Whole chunks can be shared from any file, and separate files need no common write lease.
  if (*size != 0 && *size % kChunkSize == 0) co_return std::nullopt;
  // After a part of another length, the offsets of the slots are not those in the object.
  const bool full = length != 0 && length == *size;
  auto last = co_await agreedNumber(store, upload.ino, kLastSlotXattr, full ? 0 : number);
  CO_TRY(last);
  const bool fits =
      full ? *last == 0 || number <= *last : length != 0 && length < *size && number == *last;
  if (!fits) co_return std::nullopt;
  // A quota counts holes, and the client may never send the parts that it has skipped.
  if (const uint64_t entries = std::max<uint64_t>(upload.size, 1); number > entries) {
    constexpr uint64_t kRoomPerHole = 4;
    auto left = co_await bytesLeftIn(store, upload);
    CO_TRY(left);
    if ((number - entries) * *size > *left / kRoomPerHole) co_return std::nullopt;
  }
  co_return (number - 1) * *size;
}

// Blocks are shared only within a pool, so the slot file begins as a draft of the object. Like
// other parts, it counts for the quotas of the upload's owner.
Task<Outcome<File>> draftSlotFile(Call& call, const Upload& upload) {
  auto draft = co_await call.draftIn(upload.record.storageClass);
  CO_TRY(draft);
  const Attr &made = (*draft)->attr, &owner = upload.directory;
  if (made.uid == owner.uid && made.gid == owner.gid) co_return draft;
  client::AttrChange change;
  change.uid = owner.uid;
  change.gid = owner.gid;
  change.caller = call.store.caller;
  CO_TRY(co_await call.store.fs.setattr(made.ino, change));
  CO_TRY(co_await call.store.fs.fsync((*draft)->handle));
  co_return draft;
}

// Makes the file if necessary. Returns null if this gateway cannot draft the object now.
Task<Outcome<File>> openSlotFile(Call& call, const Upload& upload) {
  Store& store = call.store;
  auto found = co_await store.fs.lookup(upload.directory.ino, kSlotFile);
  if (!found && found.error().code == Errc::kNotFound) {
    auto draft = co_await draftSlotFile(call, upload);
    if (!draft) co_return nullptr;
    found =
        co_await store.fs.link((*draft)->attr.ino, upload.directory.ino, kSlotFile, store.caller);
    // A draft cannot leave a write-once directory inside the bucket.
    if (!found && found.error().code == Errc::kCrossDevice) co_return nullptr;
    if (!found && found.error().code == Errc::kExists)
      found = co_await store.fs.lookup(upload.directory.ino, kSlotFile);
  }
  if (!found) co_return uploadFault(found.error());
  auto opened = co_await store.fs.open(found->ino, O_WRONLY, false, store.caller);
  if (!opened) co_return uploadFault(opened.error());
  const File file = store.own(std::move(*opened));
  // A new handle inherits the error of an earlier part's lost data, unless a sync has reported it.
  // An empty write shows that without waiting for other parts. The sync hides no loss: this handle
  // has written nothing, and each other open handle still gets the error.
  const auto usable = co_await store.fs.write(file->handle, 0, Buffer());
  if (!usable) (void)co_await store.fs.fsync(file->handle);
  co_return file;
}

// Returns nothing if another request may have claimed the slot before.
Task<Outcome<std::optional<Attr>>> makePlaceholder(Store& store, Attr upload, uint64_t number) {
  auto placeholder = co_await store.fs.mknod(upload.ino, claimName(number), S_IFREG | 0600, 0,
                                             store.makerIn(upload));
  if (!placeholder && placeholder.error().code == Errc::kExists) co_return std::nullopt;
  if (!placeholder) co_return uploadFault(placeholder.error());
  // The name is also free after publishSlot() or removeUpload(). Test for them in this order.
  auto part = co_await store.find(upload.ino, std::to_string(number));
  CO_TRY(part);
  auto open = co_await agreedNumber(store, upload.ino, kSlotsXattr);
  CO_TRY(open);
  if (!*part && *open != 0) co_return *placeholder;
  (void)co_await store.fs.unlink(upload.ino, claimName(number), store.caller);
  co_return std::nullopt;
}

// The published parts in the slot file `file`, by name.
Task<Outcome<std::map<std::string, Record>>> partsInSlots(Store& store, InodeId upload,
                                                          InodeId file) {
  auto entries = co_await store.entries(upload);
  CO_TRY(entries);
  std::map<std::string, Record> parts;
  for (const Store::Entry& entry : *entries) {
    if (!gateway::wholeNumber(entry.name)) continue;
    auto record = co_await store.recordOf(entry.ino);
    CO_TRY(record);
    if (*record && (*record)->slot && (*record)->slot->file == file) parts[entry.name] = **record;
  }
  co_return parts;
}

// Afterwards no request can claim or publish a slot.
Task<Outcome<void>> revokeClaims(Store& store, InodeId upload) {
  // A slot size of 0 stops new requests from making placeholders. Otherwise the holder of a revoked
  // claim could rename a new request's placeholder.
  CO_TRY(co_await store.setAttribute(upload, kSlotSizeXattr, "0"));
  CO_TRY(co_await store.setAttribute(upload, kSlotsXattr, ""));
  auto entries = co_await store.entries(upload);
  CO_TRY(entries);
  for (const Store::Entry& entry : *entries)
    if (entry.name.ends_with(kClaimSuffix)) CO_TRY(co_await removeTree(store, upload, entry.name));
  co_return Outcome<void>{};
}

Task<Outcome<void>> moveOutOfSlot(Call& call, Attr upload, File slotFile, std::string name,
                                  Record record) {
  const Slot slot = *std::exchange(record.slot, std::nullopt);
  auto draft = co_await call.store.draft(upload);
  CO_TRY(draft);
  if (!*draft) co_return noSuchUpload();
  CO_TRY(co_await call.copyRange(slotFile, {slot.offset, slot.length}, *draft, 0));
  CO_TRY(co_await call.store.seal(*draft, record));
  Conditions unlessSentAgain;
  unlessSentAgain.only = [](const Object& part) { return part.record.slot.has_value(); };
  auto published = co_await call.bucket->publishIn(*draft, upload.ino, name, unlessSentAgain);
  if (!published && published.error().code != kPreconditionFailed)
    co_return fail(published.error());
  co_return Outcome<void>{};
}

}  // namespace

Task<Outcome<std::optional<SlotClaim>>> claimSlot(Call& call, Upload upload, uint64_t number,
                                                  uint64_t length) {
  if (!upload.hasSlots()) co_return std::nullopt;
  auto offset = co_await slotOffset(call.store, upload.directory, number, length);
  CO_TRY(offset);
  if (!*offset) co_return std::nullopt;
  auto placeholder = co_await makePlaceholder(call.store, upload.directory, number);
  CO_TRY(placeholder);
  if (!*placeholder) co_return std::nullopt;
  auto file = co_await openSlotFile(call, upload);
  CO_TRY(file);
  if (!*file) co_return std::nullopt;
  co_return SlotClaim{*file, {(*file)->attr.ino, **offset, length}, **placeholder};
}

Task<Outcome<void>> publishSlot(Store& store, InodeId upload, uint64_t number, SlotClaim claim,
                                Record record) {
  client::Filesystem& fs = store.fs;
  record.slot = claim.slot;
  record.stamp = stampOf(claim.placeholder);
  auto done = co_await fs.fsync(claim.file->handle);
  if (done)
    done = co_await fs.setxattr(claim.placeholder.ino, kRecordXattr, record.encode(), 0, false,
                                store.caller);
  if (done)
    done = co_await fs.rename(upload, claimName(number), upload, std::to_string(number), 0,
                              store.caller);
  if (!done) co_return uploadFault(done.error());
  co_return Outcome<void>{};
}

Task<Outcome<bool>> vacateSlots(Call& call, Attr upload) {
  Store& store = call.store;
  auto found = co_await store.object(upload.ino, kSlotFile, true);
  CO_TRY(found);
  if (!*found) co_return false;
  const File file = (*found)->file;
  auto parts = co_await partsInSlots(store, upload.ino, file->attr.ino);
  CO_TRY(parts);
  uint64_t used = 0;
  for (const auto& [name, record] : *parts) used += record.slot->length;
  auto left = co_await bytesLeftIn(store, upload);
  CO_TRY(left);
  if (used >= file->attr.size || used > *left) co_return false;

  CO_TRY(co_await revokeClaims(store, upload.ino));
  parts = co_await partsInSlots(store, upload.ino, file->attr.ino);  // there may be more by now
  CO_TRY(parts);
  for (const auto& [name, record] : *parts)
    CO_TRY(co_await moveOutOfSlot(call, upload, file, name, record));
  CO_TRY(co_await store.fs.unlink(upload.ino, kSlotFile, store.caller));
  co_return true;
}

}  // namespace cairn::s3

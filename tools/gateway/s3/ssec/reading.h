// Recognizes and decrypts encrypted files. One reactor thread. References must outlive the call.
#pragma once

#include "tools/gateway/s3/store.h"

namespace cairn::s3::ssec {

// Sets the plain size of an object without a valid record, if its file is encrypted. README.md has
// the rules. `stale` is the invalid record, if any. If the file cannot be read, the call fails, and
// the object gets the plain size of `stale`, if that has one.
Task<Result<void>> recognize(Store& store, Object& object, const std::optional<Record>& stale);

// Checks that `key` is the object's encryption key. If the object has no such key, `key` must be
// absent. Store::read() then returns plain data. Requires: the object is open if there is a key.
// Errors: kInvalidRequest, kAccessDenied, damaged().
Task<Outcome<void>> unlock(Store& store, Object& object, const std::optional<CustomerKey>& key);

// Store::read() for an encrypted object. Returns only authenticated bytes.
Task<Outcome<std::vector<Buffer>>> decryptPiece(Store& store, const Object& object,
                                                ByteRange& range);

}  // namespace cairn::s3::ssec

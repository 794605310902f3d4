// Making a file immutable or append-only.
//
// The flags change only under the write lease, with no write running and nothing buffered. Each
// change of data checks them under the write lease and gate_. So a write is either refused at once,
// or durable before the file is protected.
#include <fcntl.h>

#include "client/core/file.h"

namespace cairn::client {

Task<Result<void>> File::protect(Protection protection, Caller caller) {
  if (mapped()) co_await core_.dropPages(ino_);  // writes back the stores into mappings
  while (true) {
    auto use = co_await enter(LeaseMode::kWrite);
    CO_TRY(use);
    const SessionId session = core_.io.session();
    auto gate = co_await gate_.lock(0, 1, true);
    CO_TRY(co_await sync(false));
    if (co_await unwanted()) co_return fail(Errc::kCanceled, "the calling process was killed");
    auto attr = co_await core_.mds.protect(ino_, protection, caller, session);
    if (!attr && leaseWent(attr.error())) continue;
    if (!attr && attr.error().code == Errc::kIo) {
      // The request has timed out, but may take effect. Obey the flags until the next reply.
      ServerAttr assumed = state_.server();
      assumed.protection.flags |= protection.flags;
      state_.learn(assumed);
      doubtAccess();
    }
    CO_TRY(attr);
    state_.learn(*attr);
    co_return Result<void>{};
  }
}

Protection File::protection() const {
  return readOnly() ? Protection{Protection::kReadOnly} : state_.server().protection;
}

// For a read-only directory, the MDS refuses the open.
Result<void> File::allowsOpen(int flags) const {
  if ((flags & (O_ACCMODE | O_TRUNC)) == O_RDONLY) return {};
  TRY(core_.losses.allowChange());  // a store into a cached page could not be refused
  const bool appends = (flags & (O_APPEND | O_TRUNC)) == O_APPEND;
  const Protection own = state_.server().protection;
  return appends ? own.allowsAdding() : own.allowsChanging();
}

// A descriptor without O_APPEND may be older than the flag. It can go on writing at the end.
Result<void> File::allowsWrite(uint64_t offset, const Writing& how) {
  auto allowed = offset >= size() ? protection().allowsAdding() : protection().allowsChanging();
  if (!allowed && (how.intoPages || how.fromMapping)) pagesUntrue();
  return allowed;
}

}  // namespace cairn::client

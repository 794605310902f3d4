#include "tools/gateway/s3/standby.h"

#include "common/mirror/ledger_names.h"
#include "common/mirror/records.h"

namespace cairn::s3 {

namespace {

Task<Outcome<bool>> isMirrorTarget(Store& store, InodeId ledgers, InodeId dir) {
  using mirror::Membership;
  using mirror::Role;
  auto ledger = co_await store.find(ledgers, ledgerName(dir));
  CO_TRY(ledger);
  if (!*ledger) co_return false;
  auto note = co_await store.attribute((*ledger)->ino, xattrOfNote(Membership::kNote));
  CO_TRY(note);
  if (note->empty()) co_return false;
  auto member = mirror::decode<Membership>(*note);
  CO_TRY(member);
  co_return member->role == Role::kTarget || member->role == Role::kDemoted;
}

}  // namespace

Task<Outcome<bool>> inMirrorTarget(Store& store, InodeId dir) {
  auto ledgers = co_await store.findDirectory(store.fs.root(), kLedgers);
  CO_TRY(ledgers);
  if (!*ledgers) co_return false;
  while (dir != store.fs.root()) {
    auto target = co_await isMirrorTarget(store, (*ledgers)->ino, dir);
    if (!target || *target) co_return target;
    auto attr = co_await store.fs.getattr(dir);
    CO_TRY(attr);
    dir = attr->parent;
  }
  co_return false;
}

}  // namespace cairn::s3

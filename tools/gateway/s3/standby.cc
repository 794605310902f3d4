#include "tools/gateway/s3/standby.h"

#include "tools/cairn/mirror/records.h"
#include "tools/cairn/transfer/ledger_names.h"

namespace cairn::s3 {

namespace {

Task<Outcome<bool>> isMirrorTarget(Store& store, InodeId ledgers, InodeId dir) {
  using tools::mirror::Membership;
  using tools::mirror::Role;
  auto ledger = co_await store.find(ledgers, tools::transfer::ledgerName(dir));
  CO_TRY(ledger);
  if (!*ledger) co_return false;
  auto note =
      co_await store.attribute((*ledger)->ino, tools::transfer::xattrOfNote(Membership::kNote));
  CO_TRY(note);
  if (note->empty()) co_return false;
  auto member = tools::mirror::decode<Membership>(*note);
  CO_TRY(member);
  co_return member->role == Role::kTarget || member->role == Role::kDemoted;
}

}  // namespace

Task<Outcome<bool>> inMirrorTarget(Store& store, InodeId dir) {
  auto ledgers = co_await store.findDirectory(store.fs.root(), tools::transfer::kLedgers);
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

#include "client/core/trash.h"

#include <cstring>

#include "client/core/decode.h"
#include "client/core/mds_codec.h"
#include "client/core/op_gate.h"

namespace cairn::client {
namespace {

constexpr uint32_t kTrashPageItems = std::tuple_size_v<decltype(TrashPage::items)>;

capnp::Data::Reader trashNameData(const TrashName& name) {
  return kj::arrayPtr(name.data(), ::strnlen(name.data(), name.size())).asBytes();
}

TrashItem readTrashItem(schema::TrashPage::Entry::Reader e, const UserMap& users) {
  const auto attr = e.getAttr();
  TrashItem item{.id = e.getId(),
                 .ino = attr.getIno(),
                 .size = attr.getSize(),
                 .timeNs = e.getTimeNs(),
                 .session = e.getSession(),
                 .pid = e.getPid(),
                 .uid = users.uid(e.getUid()),
                 .mode = attr.getMode(),
                 .owner = users.uid(attr.getUid()),
                 .name = {}};
  text(e.getName()).copy(item.name.data(), item.name.size() - 1);
  return item;
}

// Sends a TrashList that `ask` fills in, and passes the reply to `read`.
template <class Ask, class Read>
Task<Result<void>> askForPage(Session& session, OpGate& gate, Caller caller, Ask ask, Read read) {
  OpGate::Pass pass(gate);
  CO_TRY(pass.admitted());
  CO_TRY(session.users().checkActsAsUser(caller));
  auto reply = co_await session.query([&](schema::MdsRequest::Builder r) {
    writeCaller(caller, r.initCaller());
    ask(r.initTrashList());
  });
  CO_TRY(reply);
  co_return decode(*reply, [&](const InMessage& m) -> Result<void> {
    const auto body = m.body<schema::MdsReply>();
    if (!body.isTrashPage() || body.getTrashPage().getEntries().size() > kTrashPageItems)
      return fail(Errc::kBadMessage, "unexpected reply from the MDS");
    read(body.getTrashPage());
    return {};
  });
}

}  // namespace

Task<Result<void>> Trash::list(InodeId via, TrashPage& page, Caller caller) {
  const auto ask = [via, &page](schema::TrashList::Builder q) {
    q.setVia(via.value);
    q.setDir(page.dir != 0 ? page.dir : via.value);
    q.setAfter(page.after);
    q.setName(trashNameData(page.name));
    q.setLimit(kTrashPageItems);
  };
  const auto read = [this, &page](schema::TrashPage::Reader reply) {
    page.after = reply.getNext();
    page.hidden = reply.getHidden();
    page.count = 0;
    for (auto e : reply.getEntries()) page.items[page.count++] = readTrashItem(e, session_.users());
  };
  return askForPage(session_, gate_, std::move(caller), ask, read);
}

Task<Result<TrashLoss>> Trash::loss(InodeId via, Caller caller) {
  const auto ask = [via](schema::TrashList::Builder q) {
    q.setVia(via.value);
    q.setDir(via.value);
    q.setLimit(1);
  };
  TrashLoss found{};
  const auto read = [&found](schema::TrashPage::Reader reply) {
    const auto loss = reply.getLoss();
    found = {loss.getTimeNs(), loss.getSession(), loss.getPid()};
  };
  CO_TRY(co_await askForPage(session_, gate_, std::move(caller), ask, read));
  co_return found;
}

// The caches need no update, because the MDS recalls this mount's leases too.
Task<Result<void>> Trash::restore(InodeId via, TrashRestore what, Caller caller,
                                  std::vector<uint32_t> groups) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  CO_TRY(session_.users().checkActsAsUser(caller));
  CO_TRY(co_await session_.mutate(
      [&](schema::MdsRequest::Builder r) {
        writeCaller(caller, r.initCaller());
        auto m = r.initMutate().initTrashRestore();
        m.setDir(via.value);
        m.setId(what.id);
        m.setName(trashNameData(what.name));
        m.setGroups(kj::arrayPtr(groups.data(), groups.size()));
      },
      Repeat::kNever));
  co_return Result<void>{};
}

Task<Result<void>> Trash::purge(InodeId via, TrashPurge what, Caller caller) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  CO_TRY(session_.users().checkActsAsUser(caller));
  if (what.count > what.ids.size()) co_return fail(Errc::kInvalid);
  CO_TRY(co_await session_.mutate(
      [&](schema::MdsRequest::Builder r) {
        writeCaller(caller, r.initCaller());
        auto m = r.initMutate().initTrashPurge();
        m.setVia(via.value);
        m.setDir(what.dir != 0 ? what.dir : via.value);
        m.setIds(kj::arrayPtr(what.ids.data(), what.count));
      },
      Repeat::kNever));
  co_return Result<void>{};
}

}  // namespace cairn::client

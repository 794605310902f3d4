// The requests of `cairn mds dump` and `cairn mds backup`: they make, list and read backup files.
#include <utility>

#include "mds/server/server.h"

namespace cairn::mds {

Task<Result<OutMessage>> Server::dump(schema::DumpPart::Reader part, Caller& caller) {
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initDump();
  if (part.getList()) {
    // Each round copies all listed changes, even while a large dump keeps it from catching up.
    const uint64_t copied = std::exchange(caller.garbageInBackup, state_.nextGarbage());
    if (copied != 0) garbage_.holdFrom(copied);
    if (part.getCaughtUp()) co_await backupWatch_.noteCopied();
    const auto listing = co_await backups_.listFiles();
    CO_TRY(listing);
    reply.setCluster(state_.map().cluster.text());
    reply.setProblem(listing->problem);
    auto files = reply.initFiles(static_cast<uint32_t>(listing->files.size()));
    for (uint32_t i = 0; i < files.size(); ++i) {
      files[i].setName(listing->files[i].name);
      files[i].setBytes(listing->files[i].bytes);
    }
  } else if (part.getName().size() == 0) {
    auto made = co_await backups_.make();
    CO_TRY(made);
    reply.setName(made->name);
    reply.setBytes(made->bytes);
  } else {
    const std::string name = part.getName().cStr();
    auto data = part.getStored() ? co_await backups_.readStored(name, part.getOffset())
                                 : co_await backups_.read(name, part.getOffset());
    CO_TRY(data);
    reply.setName(part.getName());
    reply.setData({reinterpret_cast<const uint8_t*>(data->data()), data->size()});
  }
  co_return out;
}

}  // namespace cairn::mds

#include "tools/cairn/volume_session.h"

#include <sys/stat.h>

#include "tools/cairn/cluster_view.h"
#include "tools/cairn/volume.h"

namespace cairn::tools::volume {

Task<Result<InodeId>> findDirectory(client::Filesystem& fs) {
  auto found = co_await fs.lookup(fs.root(), std::string(kDirectory));
  CO_TRY(found);
  if (!S_ISDIR(found->mode))
    co_return fail(Errc::kNotDirectory, "/.volumes is not a directory; rename it to keep volumes");
  co_return found->ino;
}

Task<Result<ClusterMap>> fetchMap(Session s) {
  MdsConnection connection(s.env, s.mds);
  auto reply = co_await connection.ask([](schema::MdsRequest::Builder b) { b.setMap(0); });
  co_await connection.close();
  CO_TRY(reply);
  co_return ClusterMap::read(reply->body<schema::MdsReply>().getMap().getMap());
}

}  // namespace cairn::tools::volume

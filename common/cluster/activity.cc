#include "common/cluster/activity.h"

#include "common/crypto/disk_keys.h"
#include "common/daemon/version.h"
#include "common/reactor/reactor.h"

namespace cairn {

Activity Activity::mine(const Env& env) {
  Activity a;
  a.version = CAIRN_VERSION;
  if (env.diskKeys != nullptr) a.diskKey = env.diskKeys->currentId();
  a.clockMs = static_cast<uint64_t>(env.reactor.now().time_since_epoch() / 1ms);
  return a;
}

Activity Activity::read(schema::Activity::Reader r) {
  Activity a;
  a.version = r.getVersion().cStr();
  a.diskKey = r.getDiskKey().cStr();
  a.clockMs = r.getClockMs();
  a.ops = r.getOps();
  a.opsUs = r.getOpsUs();
  a.readBytes = r.getReadBytes();
  a.writtenBytes = r.getWrittenBytes();
  return a;
}

void Activity::write(schema::Activity::Builder b) const {
  b.setVersion(version);
  if (!diskKey.empty()) b.setDiskKey(diskKey);
  b.setClockMs(clockMs);
  b.setOps(ops);
  b.setOpsUs(opsUs);
  b.setReadBytes(readBytes);
  b.setWrittenBytes(writtenBytes);
}

}  // namespace cairn

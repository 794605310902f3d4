#include "mds/audit/sealing_key.h"

namespace cairn::mds {

Result<audit::Digest> advanceSealingKey(leveldb::Env& files, const std::string& path,
                                        const std::optional<audit::Seal>& previous,
                                        const audit::Digest& fresh) {
  auto stored = audit::readPart(files, path, 0, sizeof fresh);
  if (!stored && stored.error().code != Errc::kNotFound) return fail(stored.error());
  audit::Digest secret = fresh;
  if (stored && previous) {
    const audit::Digest held = audit::digestIn(*stored);
    const audit::Digest key = audit::publicKeyOf(held);
    if (key == previous->nextKey) return held;
    if (key == previous->key) secret = audit::nextSecret(held);
  }
  TRY(audit::replaceFile(files, path, audit::rawOf(secret)));
  return secret;
}

}  // namespace cairn::mds

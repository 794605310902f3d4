#include "mds/audit/origin.h"

namespace cairn::mds {
namespace {
constexpr size_t kProcessBytes = 64, kHostBytes = 255, kAddressBytes = 64, kCallerWords = 60;
}

void Origin::write(schema::Command::Builder command) const {
  command.setKey(key.value);
  if (peer.empty()) return;
  std::string address = peer.substr(0, std::min(peer.rfind(':'), kAddressBytes));
  if (address.starts_with('[')) address = address.substr(1, address.size() - 2);
  command.setAddress(address);
  command.setCaller(caller);
}

Result<void> checkCaller(schema::Caller::Reader caller) {
  if (caller.getProcess().size() > kProcessBytes || caller.getHost().size() > kHostBytes ||
      caller.totalSize().wordCount > kCallerWords)
    return fail(Errc::kInvalid,
                "a caller's process name is limited to 64 bytes, and its host name to 255");
  return {};
}

}  // namespace cairn::mds

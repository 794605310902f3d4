#include "tools/nbd/nvme/identity.h"

#include <openssl/sha.h>

#include <algorithm>

#include "common/base/text.h"
#include "tools/nbd/nvme/protocol.h"

namespace cairn::nbd::nvme {

// Hosts store these names, so the way in which they are derived must not change.
Identity::Identity(const std::string& name, const client::Attr& file) {
  const std::string lasting =
      bytesOf(file.ino.value) + bytesOf(file.generation) + bytesOf(file.btimeNs);
  uint8_t hash[SHA256_DIGEST_LENGTH];
  ::SHA256(asBytes(lasting).data(), lasting.size(), hash);
  serial = toHex(bytesOf(hash)).substr(0, 20);
  // An NQN has at most 223 bytes.
  nqn = "nqn.2026-01.internal.cairn:" + percentEncoded(name).substr(0, 128) + "." +
        serial.substr(0, 12);
  std::copy_n(hash, uuid.size(), uuid.begin());
  uuid[6] = (uuid[6] & 0x0f) | 0x80;  // version 8 of RFC 9562
  uuid[8] = (uuid[8] & 0x3f) | 0x80;
}

}  // namespace cairn::nbd::nvme

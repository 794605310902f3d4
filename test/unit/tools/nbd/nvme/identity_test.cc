#include "tools/nbd/nvme/identity.h"

#include <doctest/doctest.h>

using namespace cairn;

TEST_CASE("the names that NVMe hosts have stored stay valid") {
  client::Attr file;
  file.ino = InodeId(2);
  file.generation = 3;
  file.btimeNs = 4;
  const nbd::nvme::Identity identity("vm1", file);
  CHECK(identity.nqn == "nqn.2026-01.internal.cairn:vm1.17f52ede8031");
  CHECK(identity.serial == "17f52ede80315efd4d44");
  CHECK(identity.uuid.back() == 0x10);
  CHECK(nbd::nvme::Identity(std::string(300, '?'), file).nqn.size() <= 223);
}

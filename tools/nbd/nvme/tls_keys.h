// The pre-shared keys of NVMe/TCP with TLS 1.3. A host does not use the key of the file itself. It
// derives another one for its own name and the subsystem's, and names that one by an *identity*:
//     NVMe1R01 HOST-NQN SUBSYSTEM-NQN DIGEST
// See "TLS PSK and PSK Identity Derivation" in the NVMe over TCP Transport Specification 1.1. Pure.
#pragma once

#include <string>
#include <vector>

#include "tools/nbd/nvme/key_file.h"

namespace cairn::nbd::nvme {

// One line of a file of keys.
struct TlsKey {
  Secret secret;
  std::string hostNqn;  // the only host that may use the key; empty: any host
};

// Errors: kInvalid; the message begins with the line's number, and shows no key.
Result<std::vector<TlsKey>> parseTlsKeys(std::string_view text);

// Returns the derived key. Errors: kPermission, with the reason for the log.
Result<std::string> findTlsKey(const std::vector<TlsKey>& keys, std::string_view identity);

// True if an identity that findTlsKey() has accepted is for these two names.
bool identityNames(std::string_view identity, std::string_view hostNqn,
                   std::string_view subsystemNqn);

}  // namespace cairn::nbd::nvme

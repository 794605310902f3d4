// The version of the protocol that both ends must speak. Increase it when a message changes in a
// way that an older peer would misinterpret. A new field that an older peer may ignore needs no new
// version.
#pragma once

#include <cstdint>

namespace cairn {
inline constexpr uint16_t kProtocolVersion = 2;
}

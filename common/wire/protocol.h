// The version of the protocol that both ends must speak. Increase the version when a message
// changes in a way that an older peer would misinterpret. Adding a field needs no new version if an
// older peer can safely ignore the field.
#pragma once

#include <cstdint>

namespace cairn {
inline constexpr uint16_t kProtocolVersion = 2;
}

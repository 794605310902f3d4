// A fix for Cap'n Proto 0.9.2. Because C++20 rewrites comparisons, `const char* == StringPtr` is
// ambiguous without the operator below. Include this file before any capnp header.
#pragma once

#include <kj/string.h>

namespace kj {
inline bool operator==(const char* a, const StringPtr& b) {
  return b.operator==(StringPtr(a));
}
}  // namespace kj

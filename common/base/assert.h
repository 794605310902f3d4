// A broken invariant stops the process in every build, because a filesystem that continues would
// lose data.
#pragma once

namespace cairn {
[[noreturn]] void invariantBroken(const char* condition, const char* file, int line,
                                  const char* why);
}

// CAIRN_ASSERT(condition, "which invariant this is")
#define CAIRN_ASSERT(cond, why)                                 \
  do {                                                          \
    if (!(cond)) [[unlikely]]                                   \
      ::cairn::invariantBroken(#cond, __FILE__, __LINE__, why); \
  } while (false)

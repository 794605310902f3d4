// The allocator of coroutine frames. A request allocates and frees many frames, and they are often
// too large for malloc's fast path. So each thread keeps a cache of freed frames for each size. A
// build with an address sanitizer has no cache: it allocates and frees each frame separately.
#pragma once

#include <cstddef>

namespace cairn::detail {

void* allocateFrame(size_t size);
void freeFrame(void* frame, size_t size) noexcept;

}  // namespace cairn::detail

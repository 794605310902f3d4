#include "common/reactor/frame_memory.h"

#include <array>
#include <new>
#include <vector>

namespace cairn::detail {

namespace {

constexpr size_t kFrameStep = 64, kLargestFrame = 8192, kCachedBytesPerSize = 128 * 1024;

using Frames = std::vector<void*>;  // cached frames of one size; never grows past its capacity

thread_local bool frameCacheDestroyed = false;

struct FrameCache {
  FrameCache() {
    for (size_t i = 0; i < bySize.size(); ++i)
      bySize[i].reserve(kCachedBytesPerSize / ((i + 1) * kFrameStep));
  }
  FrameCache(const FrameCache&) = delete;
  FrameCache& operator=(const FrameCache&) = delete;
  ~FrameCache() {
    frameCacheDestroyed = true;
    for (const Frames& frames : bySize)
      for (void* frame : frames) ::operator delete(frame);
  }
  std::array<Frames, kLargestFrame / kFrameStep> bySize;
};

// Returns null if frames of this size are not cached.
inline Frames* cachedFrames(size_t size) {
  if (__has_feature(address_sanitizer) || size > kLargestFrame || frameCacheDestroyed)
    return nullptr;
  thread_local FrameCache cache;
  return &cache.bySize[(size - 1) / kFrameStep];
}

}  // namespace

void* allocateFrame(size_t size) {
  Frames* frames = cachedFrames(size);
  if (frames == nullptr || frames->empty())
    return ::operator new((size + kFrameStep - 1) / kFrameStep * kFrameStep);
  void* frame = frames->back();
  frames->pop_back();
  return frame;
}

void freeFrame(void* frame, size_t size) noexcept {
  Frames* frames = cachedFrames(size);
  if (frames == nullptr || frames->size() == frames->capacity())
    ::operator delete(frame);
  else
    frames->push_back(frame);
}

}  // namespace cairn::detail

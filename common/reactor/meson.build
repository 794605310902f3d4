common_sources += files('clock.cc', 'emulated_ring.cc', 'frame_memory.cc', 'kernel_ring.cc', 'offload_pool.cc',
  'sync.cc', 'uring_reactor.cc')

common_sources += files('clock.cc', 'frame_memory.cc', 'offload_pool.cc', 'sync.cc', 'uring_reactor.cc')

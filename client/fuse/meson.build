client_fuse_lib = static_library('cairn_client_fuse',
  files('access_options.cc', 'asker.cc', 'attribute_ops.cc', 'callers.cc', 'control_ops.cc', 'directory_ops.cc',
    'edge.cc', 'edge_cache.cc', 'edge_reload.cc', 'file_ops.cc', 'flag_ops.cc', 'kernel_names.cc', 'lock_ops.cc',
    'mount.cc', 'mount_table.cc', 'namespace_ops.cc', 'newer_ops.cc', 'page_drops.cc', 'page_keeper.cc', 'privileges.cc',
    'crash_memory.cc', 'edge_restart.cc', 'mount_probe.cc', 'raw_reply.cc', 'refills.cc', 'replays.cc', 'root_squash.cc',
    'jobs.cc', 'seek.cc', 'load_meter.cc', 'processes.cc', 'thread_state.cc', 'traced_request.cc', 'tracers.cc',
    'under_way.cc'),
  include_directories: root_inc, kwargs: core_code, dependencies: [dep_client_options, dep_fuse, dep_load])
dep_client_fuse = declare_dependency(link_with: client_fuse_lib, dependencies: [dep_client_options, dep_fuse])

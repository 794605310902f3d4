client_fuse_lib = static_library('cairn_client_fuse',
  files('access_options.cc', 'asker.cc', 'edge.cc', 'callers.cc', 'page_drops.cc', 'processes.cc', 'under_way.cc', 'errno_map.cc', 'namespace_ops.cc', 'attribute_ops.cc', 'file_ops.cc', 'directory_ops.cc', 'control_ops.cc', 'lock_ops.cc', 'newer_ops.cc', 'mount.cc', 'mount_table.cc'),
  include_directories: root_inc, dependencies: [dep_client, dep_fuse],
  override_options: ['unity=on', 'unity_size=100'])
dep_client_fuse = declare_dependency(link_with: client_fuse_lib, dependencies: [dep_client, dep_fuse])

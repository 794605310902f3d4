sftp_lib = static_library('cairn_sftp',
  files('attribute_ops.cc', 'channel.cc', 'connection.cc', 'file_ops.cc', 'guarded_write.cc', 'host_keys.cc',
    'name_ops.cc', 'packet.cc', 'server.cc', 'session.cc', 'sign_in.cc'),
  kwargs: edge_code,
  include_directories: root_inc,
  dependencies: [dep_share, dep_ssh])
dep_sftp = declare_dependency(link_with: sftp_lib, dependencies: dep_share)

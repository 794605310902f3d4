dav_lib = static_library('cairn_dav',
  files('call.cc', 'claims.cc', 'if_header.cc', 'lock_ops.cc', 'locks.cc',
    'property_ops.cc', 'read_ops.cc', 'service.cc', 'tree_ops.cc', 'write_ops.cc', 'xml.cc'),
  kwargs: edge_code,
  include_directories: root_inc,
  dependencies: [dep_share, dep_pugixml])
dep_dav = declare_dependency(link_with: dav_lib, dependencies: dep_share)

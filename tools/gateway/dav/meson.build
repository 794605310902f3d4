dav_lib = static_library('cairn_dav',
  files('call.cc', 'claims.cc', 'draft.cc', 'fault.cc', 'if_header.cc', 'lock_ops.cc', 'locks.cc', 'passwords.cc',
    'path.cc', 'property_ops.cc', 'read_ops.cc', 'service.cc', 'tree.cc', 'tree_ops.cc', 'users.cc', 'write_ops.cc', 'xml.cc'),
  kwargs: edge_code,
  include_directories: root_inc,
  dependencies: [dep_gateway, dep_crypt, dep_pugixml])
dep_dav = declare_dependency(link_with: dav_lib, dependencies: dep_gateway)

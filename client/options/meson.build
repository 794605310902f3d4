client_options_lib = static_library('cairn_client_options',
  files('filesystem_options.cc', 'mount_options.cc', 'subdirectory.cc'),
  include_directories: root_inc, kwargs: edge_code, dependencies: dep_client)
dep_client_options = declare_dependency(link_with: client_options_lib, dependencies: dep_client)

tls_lib = static_library('cairn_tls', files('acceptor.cc', 'server_stream.cc'),
  kwargs: edge_code, include_directories: root_inc, dependencies: [dep_common, dep_openssl])
dep_tls = declare_dependency(link_with: tls_lib, dependencies: [dep_common, dep_openssl])

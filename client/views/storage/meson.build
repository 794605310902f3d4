views_storage_lib = static_library('cairn_views_storage',
  files('files.cc', 'manifest.cc', 'record.cc', 'shared_log.cc', 'table.cc', 'table_builder.cc', 'table_format.cc'),
  kwargs: edge_code,
  include_directories: root_inc,
  dependencies: [dep_client, dep_xxhash, dep_zstd])
dep_views_storage = declare_dependency(link_with: views_storage_lib, dependencies: [dep_client, dep_xxhash, dep_zstd])

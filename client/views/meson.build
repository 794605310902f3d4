views_sources = files()
subdir('storage')
subdir('timeseries')
subdir('kv')
subdir('documents')
views_sources += files('attribute_operations.cc', 'draft.cc', 'file_operations.cc', 'mounted_views.cc',
  'name_operations.cc', 'state_directory.cc', 'view_lifecycle.cc', 'view_removal.cc', 'view_succession.cc')
dep_roaring = compiler.find_library('roaring', has_headers: 'roaring/roaring.hh')
views_deps = [dep_client, dep_re2, dep_roaring, dep_xxhash, dep_zstd]
client_views_lib = static_library('cairn_client_views', views_sources, kwargs: edge_code, include_directories: root_inc,
  dependencies: [views_deps, dep_json])
dep_client_views = declare_dependency(link_with: client_views_lib, dependencies: views_deps)

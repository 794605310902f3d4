subdir('storage')
subdir('timeseries')
subdir('kv')
subdir('documents')
view_engines = [dep_views_timeseries, dep_views_kv, dep_views_documents]
client_views_lib = static_library('cairn_client_views',
  files('acl.cc', 'attribute_operations.cc', 'draft.cc', 'file_operations.cc', 'mounted_views.cc',
    'name_operations.cc', 'state_directory.cc', 'view_lifecycle.cc', 'view_succession.cc'),
  kwargs: edge_code,
  include_directories: root_inc, dependencies: view_engines)
dep_client_views = declare_dependency(link_with: client_views_lib, dependencies: view_engines)

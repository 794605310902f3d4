subdir('storage')
subdir('timeseries')
client_views_lib = static_library('cairn_client_views',
  files('mounted_views.cc', 'operations.cc', 'state_directory.cc'),
  cpp_pch: '../../common/pch/common_pch.h', include_directories: root_inc, dependencies: dep_views_timeseries)
dep_client_views = declare_dependency(link_with: client_views_lib, dependencies: dep_views_timeseries)

subdir('storage')
client_views_lib = static_library('cairn_client_views',
  files('mounted_views.cc', 'operations.cc', 'state_directory.cc',
    'timeseries/batch.cc', 'timeseries/engine.cc', 'timeseries/log_file.cc', 'timeseries/log_format.cc',
    'timeseries/names.cc', 'timeseries/refused_log.cc', 'timeseries/store.cc', 'timeseries/text_format.cc'),
  cpp_pch: '../../common/pch/common_pch.h', include_directories: root_inc, dependencies: [dep_client, dep_xxhash])
dep_client_views = declare_dependency(link_with: client_views_lib, dependencies: [dep_client, dep_xxhash])

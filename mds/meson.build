mds_sources = files()
subdir('state')
subdir('ops')
subdir('log')
subdir('cluster')
subdir('server')
subdir('tiering')
subdir('audit')
subdir('quota')
mds_lib = static_library('cairn_mds', mds_sources, cpp_pch: '../common/pch/common_pch.h', include_directories: root_inc,
  dependencies: [dep_audit, dep_xxhash])
dep_mds = declare_dependency(link_with: mds_lib, dependencies: dep_audit)
cairn_mds = executable('cairn-mds', 'main.cc', dependencies: [dep_mds, dep_cli11], include_directories: root_inc, install: true,
  override_options: edge_options)

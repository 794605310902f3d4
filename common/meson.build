subdir('schema')

common_sources = files('base/base.cc', 'base/buffer.cc', 'base/interval_set.cc', 'base/text.cc')
subdir('reactor')
subdir('net')
subdir('disk')
subdir('kv')
subdir('crc')
subdir('crypto')
subdir('erasure')
subdir('wire')
subdir('wal')
subdir('cluster')
subdir('locks')
subdir('logging')
subdir('metrics')
subdir('config')
subdir('daemon')
subdir('sim')
subdir('tiering')

common_lib = static_library('cairn_common', common_sources,
  cpp_pch: 'pch/common_pch.h', include_directories: root_inc,
  dependencies: [dep_schema, dep_uring, dep_isal, dep_jerasure, dep_openssl, dep_toml, dep_cli11, dep_leveldb, dep_threads])
dep_common = declare_dependency(link_with: common_lib, include_directories: root_inc,
  dependencies: [dep_schema, dep_uring, dep_isal, dep_jerasure, dep_openssl, dep_leveldb, dep_threads])

subdir('audit')

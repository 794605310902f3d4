common_sources += files(
  'database_files.cc',
  'encrypted_env.cc',
  'frozen_env.cc',
  'gaps.cc',
  'host_env.cc',
  'level_kv.cc',
  'log_order_env.cc',
  'log_tail.cc',
  'manifest.cc',
  'record_file.cc',
  'rekey.cc',
)

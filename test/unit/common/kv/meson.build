common_tests += files(
  'database_files_test.cc',
  'encrypted_env_test.cc',
  'gaps_test.cc',
  'level_kv_test.cc',
  'log_tail_test.cc',
)

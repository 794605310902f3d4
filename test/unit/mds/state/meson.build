mds_state_tests += files('changed_directories_test.cc', 'dir_settings_test.cc', 'dump_test.cc',
  'exactly_once_test.cc', 'find_leaked_test.cc',
  'fixture.cc', 'model.cc', 'model_test.cc', 'readdir_test.cc', 'records_test.cc', 'replay_test.cc', 'snapshots_test.cc',
  'txn_test.cc', 'upgrade_test.cc')

mds_tests += files('backups_test.cc', 'rebuild_test.cc', 'restore_test.cc')

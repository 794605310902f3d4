mds_tests += files('backup_watch_test.cc', 'mirror_watch_test.cc', 'scrub_watch_test.cc')

mds_tests += files('slow_disks_test.cc')

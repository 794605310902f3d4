mds_tests += files('retention_test.cc', 'service_test.cc')

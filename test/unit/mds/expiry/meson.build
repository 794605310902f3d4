mds_tests += files('service_test.cc')

mds_tests += files('sealer_test.cc')

common_tests += files('disk_keys_test.cc')

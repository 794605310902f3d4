common_tests += files('config_test.cc', 'live_config_test.cc', 'units_test.cc')

common_tests += files('buffer_test.cc', 'interval_set_test.cc', 'result_test.cc',
  'text_test.cc', 'utc_test.cc')

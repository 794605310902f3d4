client_tests += files(
  'failed_writes_test.cc',
  'jobs_test.cc',
  'kernel_names_test.cc',
  'page_drops_test.cc',
  'page_keeper_test.cc',
  'refills_test.cc',
)

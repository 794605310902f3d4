test('gateway', executable('test_gateway', 'http_server_test.cc', 'remote_test.cc', 'resp_test.cc', 'token_test.cc',
  's3/lifecycle_test.cc', 's3/parsing_test.cc', 's3/part_table_test.cc', 's3/protection_test.cc', 's3/version_test.cc',
  'form_input_test.cc', 's3/access/limiter_test.cc', 's3/access/limits_test.cc', 's3/access/policy_test.cc', 's3/access/temporary_key_test.cc',
  's3/events/parsing_test.cc', 's3/events/schedule_test.cc',
  'dav/locks_test.cc', 'dav/parsing_test.cc', 'hdfs/listing_budget_test.cc', 'kerberos/rules_test.cc',
  'sftp/buffer_budget_test.cc',
  dependencies: [dep_dav, dep_redis, dep_s3], kwargs: test_program), timeout: 120)

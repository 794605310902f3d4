test('gateway', executable('test_gateway', 'http_server_test.cc', 'remote_test.cc', 'resp_test.cc', 'token_test.cc',
  dependencies: dep_redis, kwargs: test_program), timeout: 120)

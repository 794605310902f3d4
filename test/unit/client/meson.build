client_tests = files()
subdir('core')
subdir('fuse')
cases = static_library('client_cases', client_tests, dependencies: dep_client_fuse, kwargs: test_code)
test('client', executable('test_client', link_whole: [common_lib, client_lib, cases, doctest_main], dependencies: dep_client_fuse),
  timeout: 600)
subdir('views')

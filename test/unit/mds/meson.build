mds_state_tests = files()
subdir('state')
subdir('ops')
subdir('log')
subdir('quota')
subdir('totals')
subdir('trash')
cases = static_library('mds_state_cases', mds_state_tests, dependencies: dep_mds, kwargs: test_code)
test('mds_state', executable('test_mds_state', link_whole: [common_lib, mds_lib, cases, doctest_main], dependencies: dep_mds),
  timeout: 600)

mds_tests = files()
subdir('backup')
subdir('cluster')
subdir('disks')
subdir('expiry')
subdir('server')
subdir('tiering')
subdir('users')
cases = static_library('mds_cases', mds_tests, dependencies: dep_mds, kwargs: test_code)
test('mds', executable('test_mds', link_whole: [common_lib, mds_lib, cases, doctest_main], dependencies: dep_mds),
  timeout: 600)

subdir('audit')

mds_state_tests = files()
subdir('state')
subdir('ops')
subdir('log')
subdir('quota')
subdir('trash')
test('mds_state', executable('test_mds_state', mds_state_tests, dependencies: dep_mds, kwargs: test_program),
  timeout: 600)

mds_tests = files()
subdir('backup')
subdir('cluster')
subdir('expiry')
subdir('server')
subdir('tiering')
subdir('users')
test('mds', executable('test_mds', mds_tests, dependencies: dep_mds, kwargs: test_program),
  timeout: 600)

subdir('audit')

test('tierd', executable('test_tierd', 'heat_test.cc', 'migration_checks_test.cc', 'planner_test.cc', 'rule_text_test.cc',
  dependencies: dep_tierd, kwargs: test_program))

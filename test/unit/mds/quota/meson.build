mds_state_tests += files('ledger_test.cc', 'owner_ledger_test.cc', 'scope_test.cc')

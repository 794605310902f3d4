mds_state_tests += files('ledger_test.cc')

mds_tests += files('placement_test.cc', 'rebuild_room_test.cc', 'scarcity_test.cc', 'shares_test.cc', 'targets_test.cc')

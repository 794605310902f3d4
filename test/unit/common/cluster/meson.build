common_tests += files('capacity_test.cc', 'cluster_map_test.cc')

mds_state_tests += files('accessed_test.cc', 'acl_test.cc', 'alloc_chunks_test.cc', 'bootstrap_test.cc', 'chunks_leaked_test.cc', 'commit_write_test.cc', 'garbage_done_test.cc',
  'group_report_test.cc', 'groups_test.cc', 'osd_remove_test.cc', 'osds_lost_test.cc', 'osd_set_test.cc', 'pool_set_test.cc',
  'key_create_test.cc', 'osd_maintenance_test.cc', 'parents_test.cc', 'per_domain_test.cc', 'protect_test.cc',
  'link_test.cc', 'make_test.cc', 'map_found_test.cc', 'osd_register_test.cc', 'osd_state_test.cc', 'pool_create_test.cc',
  'purge_test.cc', 'rebalance_pause_test.cc', 'release_orphan_test.cc', 'remove_chunks_test.cc', 'remove_test.cc', 'remove_xattr_test.cc',
  'rename_test.cc', 'session_end_test.cc', 'session_open_test.cc', 'set_layout_test.cc', 'setattr_test.cc',
  'setxattr_test.cc', 'shards_test.cc', 'started_test.cc', 'tail_cleaned_test.cc', 'tail_doubted_test.cc', 'tier_test.cc')

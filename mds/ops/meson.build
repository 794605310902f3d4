mds_sources += files('accessed.cc', 'acl.cc', 'alloc_chunks.cc', 'bootstrap.cc', 'chunk_map.cc', 'chunks_leaked.cc', 'commit_write.cc', 'config_set.cc', 'context.cc',
  'dispatch.cc', 'fill_parents.cc', 'garbage_done.cc', 'group_report.cc', 'groups.cc', 'link.cc', 'make.cc', 'map_found.cc', 'new_timeline.cc', 'osd_devices.cc', 'osd_progress.cc',
  'osd_register.cc', 'osd_remove.cc', 'osd_set.cc', 'osd_state.cc', 'osds_lost.cc',
  'parents.cc', 'plan.cc', 'pool_create.cc', 'pool_remove.cc', 'pool_set.cc', 'protect.cc', 'purge.cc', 'rebalance_pause.cc', 'release_orphan.cc', 'remove.cc', 'remove_chunks.cc', 'remove_xattr.cc',
  'rename.cc', 'reserve_inodes.cc', 'session_end.cc', 'session_open.cc', 'set_layout.cc', 'setattr.cc', 'setxattr.cc',
  'client_evict.cc', 'osd_maintenance.cc', 'key_create.cc', 'key_revoke.cc', 'key_set.cc',
  'quota_remove.cc', 'quota_set.cc',
  'snapshot_create.cc', 'snapshot_purge.cc', 'snapshot_remove.cc', 'snapshot_revived.cc', 'snapshot_schedule.cc', 'started.cc',
  'tail_cleaned.cc', 'tail_doubted.cc', 'unlink.cc', 'xattrs.cc')
mds_sources += files('history_add.cc', 'snapshot_lock.cc')
mds_sources += files('read_only.cc', 'trash_purge.cc', 'trash_restore.cc', 'trash_set.cc')

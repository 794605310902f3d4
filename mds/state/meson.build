mds_sources += files('dump.cc', 'keys.cc', 'machine.cc', 'path_finder.cc', 'queries.cc', 'record_check.cc', 'records.cc', 'state.cc', 'txn.cc', 'upgrade.cc', 'verify.cc',
  'changed_directories.cc', 'changes.cc', 'dir_settings.cc',
  'file_records.cc', 'kept_versions.cc', 'map_records.cc', 'record_text.cc', 'snapshot_records.cc', 'versions.cc', 'views.cc')

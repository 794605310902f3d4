mds_sources += files('archive.cc', 'auditor.cc', 'describe.cc', 'fields.cc', 'forwarder.cc', 'name_index.cc',
  'origin.cc', 'requests.cc', 'sealing_key.cc', 'snapshot_paths.cc', 'trail.cc')

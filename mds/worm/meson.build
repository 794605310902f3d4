mds_sources += files('ops.cc', 'records.cc', 'sealer.cc')

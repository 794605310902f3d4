mds_sources += files('guard.cc', 'records.cc')

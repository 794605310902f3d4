mds_sources += files('events.cc', 'records.cc', 'retention.cc', 'service.cc')

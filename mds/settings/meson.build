mds_sources += files('service.cc', 'stored.cc')

mds_sources += files('listing.cc', 'open_files.cc', 'ops.cc', 'rules.cc', 'service.cc')

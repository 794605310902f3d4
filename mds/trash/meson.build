mds_sources += files('entries.cc', 'expiry.cc', 'queries.cc', 'table.cc', 'verify.cc')

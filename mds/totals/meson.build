mds_sources += files('count.cc', 'memo.cc', 'service.cc')

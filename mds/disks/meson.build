mds_sources += files('labels.cc', 'service.cc', 'slow_disks.cc')

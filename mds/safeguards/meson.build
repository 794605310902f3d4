mds_sources += files('backup_watch.cc', 'mirror_watch.cc', 'scrub_watch.cc')

mds_sources += files('backup_watch.cc', 'bucket_watch.cc', 'mirror_watch.cc', 'scrub_watch.cc')

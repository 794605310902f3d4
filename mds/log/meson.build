mds_sources += files('log_file.cc', 'single_log.cc')

client_sources += files('disk_cache.cc', 'summary.cc')

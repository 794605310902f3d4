client_sources += files('cache_file.cc', 'disk_cache.cc', 'summary.cc')

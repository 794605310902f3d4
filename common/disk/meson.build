common_sources += files('encrypted_file.cc', 'open_direct.cc', 'uring_disk.cc', 'watched_disk.cc')

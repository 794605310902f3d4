mds_sources += files('backups.cc', 'change_file.cc', 'change_writer.cc', 'rebuild.cc', 'restore.cc')

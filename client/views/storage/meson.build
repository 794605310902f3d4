views_sources += files('files.cc', 'manifest.cc', 'record.cc', 'shared_log.cc', 'table.cc', 'table_builder.cc', 'table_format.cc')

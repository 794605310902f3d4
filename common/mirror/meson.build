common_sources += files('records.cc')

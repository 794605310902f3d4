common_sources += files('config.cc', 'daily_hours.cc', 'osd_table.cc', 'tables.cc', 'units.cc')

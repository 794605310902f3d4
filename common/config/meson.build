common_sources += files('config.cc', 'daily_hours.cc', 'live_config.cc', 'osd_table.cc', 'tables.cc', 'units.cc')

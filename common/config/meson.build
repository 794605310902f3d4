common_sources += files('config.cc', 'daily_hours.cc', 'live_config.cc', 'units.cc',
  'client_table.cc', 'gateway_table.cc', 'mds_table.cc', 'nbd_table.cc', 'osd_table.cc', 'tierd_table.cc')

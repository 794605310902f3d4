common_sources += files('activity.cc', 'capacity.cc', 'client_keys.cc', 'cluster_map.cc', 'disk_report.cc',
  'domains.cc', 'health.cc', 'history_event.cc', 'key_terms.cc', 'mds_clients.cc')

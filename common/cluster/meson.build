common_sources += files('activity.cc', 'capacity.cc', 'cluster_map.cc', 'health.cc', 'mds_clients.cc')

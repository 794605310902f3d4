mds_sources += files('changes.cc', 'guard.cc', 'permissions.cc')

mds_sources += files('placement.cc', 'scarcity.cc', 'shares.cc', 'spread.cc', 'targets.cc')

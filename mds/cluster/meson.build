mds_sources += files('placement.cc', 'rebuild_room.cc', 'scarcity.cc', 'seating.cc', 'shares.cc', 'spread.cc', 'targets.cc')

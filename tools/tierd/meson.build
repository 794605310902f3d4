tierd_lib = static_library('cairn_tierd',
  files('chunk_copy.cc', 'decision.cc', 'heat.cc', 'link.cc', 'mover.cc', 'pacer.cc', 'planner.cc', 'room.cc', 'rule_text.cc',
        'chunk_reads.cc', 'duplicates.cc', 'migration.cc', 'migration_checks.cc', 'recovery_points.cc', 'service.cc', 'walker.cc'),
  include_directories: root_inc, dependencies: [dep_common, dep_xxhash],
  kwargs: edge_code)
dep_tierd = declare_dependency(link_with: tierd_lib, dependencies: dep_common)
cairn_tierd = executable('cairn-tierd', 'main.cc', dependencies: dep_tierd, include_directories: root_inc,
  install: true, kwargs: edge_code)

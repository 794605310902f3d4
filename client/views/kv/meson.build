views_kv_lib = static_library('cairn_views_kv',
  files('compaction.cc', 'database.cc', 'engine.cc', 'feed.cc', 'feed_text.cc', 'key_path.cc', 'keys.cc', 'names.cc',
    'sorted_map.cc', 'store.cc', 'value_draft.cc'),
  include_directories: root_inc, dependencies: dep_views_storage,
  kwargs: edge_code)
dep_views_kv = declare_dependency(link_with: views_kv_lib, dependencies: dep_views_storage)

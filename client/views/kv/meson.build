views_sources += files('compaction.cc', 'database.cc', 'engine.cc', 'feed.cc', 'feed_text.cc', 'key_path.cc', 'keys.cc', 'names.cc',
  'sorted_map.cc', 'store.cc', 'value_draft.cc')

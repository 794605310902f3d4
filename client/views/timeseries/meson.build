views_sources += files(
  # Names and texts
  'batch.cc', 'matcher.cc', 'names.cc', 'query.cc', 'refused_log.cc', 'series.cc', 'settings.cc', 'text_format.cc',
  # Encodings
  'catalog.cc', 'chunk_page.cc', 'integer_codec.cc', 'log_format.cc', 'number_cache.cc', 'sample_pack.cc',
  'segment.cc', 'value_codec.cc',
  # Reading
  'evaluate.cc', 'reader_samples.cc', 'reader_series.cc', 'rollup.cc', 'run.cc', 'series_index.cc', 'store.cc',
  'tree.cc',
  # Writing
  'appender.cc', 'compaction.cc', 'compaction_flush.cc', 'compaction_plan.cc', 'database.cc', 'maintenance.cc',
  'numbering.cc', 'own_files.cc',
  # Files
  'engine.cc', 'open_files.cc')

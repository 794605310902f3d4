dep_roaring = compiler.find_library('roaring', has_headers: 'roaring/roaring.hh')
timeseries_deps = [dep_views_storage, dep_roaring, dep_re2]
views_timeseries_lib = static_library('cairn_views_timeseries',
  files(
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
    'engine.cc', 'open_files.cc'),
  kwargs: edge_code,
  include_directories: root_inc,
  dependencies: [timeseries_deps, dep_json])
dep_views_timeseries = declare_dependency(link_with: views_timeseries_lib, dependencies: timeseries_deps)

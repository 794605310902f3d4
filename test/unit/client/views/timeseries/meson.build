test('views_timeseries', executable('test_views_timeseries',
  files('../storage/manifest_test.cc', '../storage/record_test.cc', '../storage/table_format_test.cc',
    'chunk_page_test.cc', 'compaction_plan_test.cc', 'log_format_test.cc', 'names_test.cc', 'query_test.cc',
    'refused_log_test.cc', 'segment_test.cc', 'settings_test.cc', 'text_format_test.cc', 'value_codec_test.cc'),
  dependencies: dep_client_views, kwargs: test_program), timeout: 120)

test('views_documents', executable('test_views_documents',
  'decimal_test.cc', 'json_test.cc', 'json_text_test.cc', 'rules_test.cc', 'schema_test.cc', '../kv/names_test.cc',
  dependencies: dep_client_views, kwargs: test_program), timeout: 120)

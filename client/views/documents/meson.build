views_sources += files('decimal.cc', 'json.cc', 'json_text.cc', 'rules.cc', 'schema_check.cc', 'schema_compile.cc',
  'schema_reference.cc', 'catalog.cc',
  'all_lines.cc', 'collection.cc', 'document_file.cc', 'engine.cc', 'open_document.cc', 'renames.cc', 'stage.cc',
  'upkeep.cc')

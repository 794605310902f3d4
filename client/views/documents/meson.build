views_documents_lib = static_library('cairn_views_documents',
  files('decimal.cc', 'json.cc', 'json_text.cc', 'rules.cc', 'schema_check.cc', 'schema_compile.cc',
    'schema_reference.cc', 'catalog.cc',
    'all_lines.cc', 'collection.cc', 'document_file.cc', 'engine.cc', 'open_document.cc', 'renames.cc', 'stage.cc',
    'upkeep.cc'),
  kwargs: edge_code,
  include_directories: root_inc,
  dependencies: [dep_views_kv, dep_json, dep_re2])
dep_views_documents = declare_dependency(link_with: views_documents_lib, dependencies: [dep_views_kv, dep_re2])

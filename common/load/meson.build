load_lib = static_library('cairn_load', 'table.cc', load_schema[1], dependencies: dep_common, kwargs: core_code)
dep_load = declare_dependency(link_with: [load_lib, load_schema_lib], sources: load_schema[1])

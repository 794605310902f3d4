# Generated code includes "types.capnp.h" of its own folder and is included as "common/schema/NAME.capnp.h".
capnp = find_program('capnp')
capnp_command = [capnp, 'compile', '-I/usr/include', '--src-prefix=' + meson.current_source_dir(),
  '-oc++:' + meson.current_build_dir(), '@INPUT@']
schema_generated = []
foreach name : ['types', 'rpc', 'osd', 'mds', 'tiering', 'group', 'handover']
  schema_generated += custom_target('schema_' + name,
    input: name + '.capnp',
    output: [name + '.capnp.c++', name + '.capnp.h'],
    command: capnp_command,
    depend_files: files('types.capnp'))
endforeach

# Not our code: no warnings are asked of it.
generated_args = ['-w', '-include', meson.current_source_dir() / 'kj_fix.h']
schema_lib = static_library('cairn_schema', schema_generated,
  include_directories: root_inc, dependencies: dep_capnp,
  cpp_args: generated_args)
schema_headers = []
foreach t : schema_generated
  schema_headers += t[1]
endforeach
# A generated header needs kj_fix.h before it. The precompiled header includes that (common/meson.build).
dep_schema = declare_dependency(link_with: schema_lib, sources: schema_headers,
  include_directories: root_inc, dependencies: dep_capnp)

# Not a part of dep_schema, so that a change does not rebuild the precompiled headers, and with them everything.
load_schema = custom_target('schema_load', input: 'load.capnp', output: ['load.capnp.c++', 'load.capnp.h'], command: capnp_command)
load_schema_lib = static_library('cairn_load_schema', load_schema, dependencies: dep_schema, cpp_args: generated_args)

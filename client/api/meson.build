# nodelete: the library's threads must survive a dlclose(3).
libcairn = shared_library('cairn',
  files('attribute_calls.cc', 'cache_slot.cc', 'cairn.cc', 'connection.cc', 'context.cc', 'file_calls.cc',
    'name_calls.cc', 'options.cc', 'outcome.cc', 'path.cc', 'read_many.cc', 'registry.cc'),
  version: '0.1.0', include_directories: root_inc, implicit_include_directories: false, dependencies: dep_client_options,
  link_args: ['-Wl,--version-script=' + meson.current_source_dir() / 'exports.map', '-Wl,-z,nodelete', '-Wl,--gc-sections'],
  link_depends: 'exports.map', kwargs: edge_code, install: true)
install_headers('cairn.h')
# Flags instead of the target: Meson would make users install the headers of the library's own dependencies.
import('pkgconfig').generate(name: 'cairn', description: 'The files of a Cairn cluster, without a mount',
  version: meson.project_version(), libraries: ['-L${libdir}', '-lcairn'])

subdir('python')

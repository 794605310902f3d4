configure_file(input: 'version.h.in', output: 'version.h',
  configuration: {'version': meson.project_version()})
common_sources += files('command_line.cc', 'daemon.cc', 'notify.cc')

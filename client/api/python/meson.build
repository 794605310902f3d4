# Debian's Python looks in different places below /usr and /usr/local.
python_name = 'python3'
if get_option('prefix') != '/usr'
  python_name += '.' + find_program('python3').version().split('.')[1]
endif
python_dir = 'lib' / python_name / 'dist-packages'
install_subdir('cairn', install_dir: python_dir, exclude_directories: '__pycache__')

# fsspec finds the adapter through the entry point.
python_info_dir = python_dir / 'cairn-@0@.dist-info'.format(meson.project_version())
install_data('entry_points.txt', install_dir: python_info_dir)
configure_file(input: 'METADATA.in', output: 'METADATA', configuration: {'version': meson.project_version()},
  install_dir: python_info_dir)

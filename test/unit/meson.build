# One binary per folder of the tree; sources at mirrored paths (mds/ops/rename.cc -> test/unit/mds/ops/rename_test.cc).
# The tests themselves are not optimised: that would take longer than it saves.
doctest_main = static_library('doctest_main', 'main.cc', include_directories: root_inc,
  override_options: ['optimization=0'])

# Several sources make one translation unit, so that what they all share is compiled once: for the
# tests of mds/ops a fifth of the time. Names in anonymous namespaces must differ within a program.
test_program = {
  'cpp_pch': meson.current_source_dir() / 'pch/test_pch.h',
  'link_with': doctest_main,
  'include_directories': root_inc,
  'override_options': ['optimization=0'],
}
subdir('common')
subdir('mds')
subdir('osd')
subdir('client')
subdir('tools')

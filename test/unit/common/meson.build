common_tests = files()
subdir('base')
subdir('reactor')
subdir('net')
subdir('disk')
subdir('kv')
subdir('erasure')
subdir('logging')
if get_option('b_sanitize') != 'thread'  # these run in one thread
  subdir('crc')
  subdir('crypto')
  subdir('wire')
  subdir('metrics')
  subdir('daemon')
  subdir('wal')
  subdir('cluster')
  subdir('locks')
  subdir('config')
  subdir('sim')
endif
# jerasure.h includes its parts without their folder.
dep_jerasure_parts = declare_dependency(compile_args: '-isystem/usr/include/jerasure')
test('common', executable('test_common', common_tests, dependencies: [dep_common, dep_jerasure_parts], kwargs: test_program),
  timeout: 300)

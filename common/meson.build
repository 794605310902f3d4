subdir('schema')

# Meson would precompile the header again for each target. Instead, all targets of one optimisation level share the
# header of an empty library. A target chooses its level with `kwargs:`.
pch_name = get_option('unity') == 'on' ? 'unity_pch.h' : 'common_pch.h'
compiled_at = {}
foreach level : [get_option('optimization'), 'g']
  if level in compiled_at
    continue
  endif
  level_options = ['optimization=' + level]
  carrier = static_library('pch_' + level, 'pch/carrier.cc', cpp_pch: 'pch' / pch_name,
    dependencies: [dep_schema, dep_json, dep_threads], override_options: level_options, build_by_default: false)
  # Each unit includes this empty file, so Ninja compiles the unit after the header, and again after each change.
  stamp = custom_target('pch_stamp_' + level, input: carrier, depends: await_guard, output: 'pch_' + level + '.h', command: ['touch', '@OUTPUT@'])
  pch_args = ['-pthread', '-include' + carrier.full_path() + '.p' / pch_name, '-include' + stamp.full_path()]
  if not get_option('b_pch')
    pch_args = ['-include' + meson.current_source_dir() / 'pch/common_pch.h']
  endif
  compiled_at += {level: {'sources': stamp, 'override_options': level_options, 'cpp_args': pch_args + await_guard_args}}
endforeach
core_code = compiled_at[get_option('optimization')]
# Tools and views. Under sanitizers, optimising them takes longer than it saves in their tests.
edge_code = meson.get_external_property('optimize_edge', true) and get_option('b_sanitize') == 'none' ? core_code : compiled_at['g']

common_sources = files('base/base.cc', 'base/buffer.cc', 'base/interval_set.cc', 'base/text.cc', 'base/utc.cc')
subdir('reactor')
subdir('net')
subdir('disk')
subdir('kv')
subdir('crc')
subdir('crypto')
subdir('erasure')
subdir('wire')
subdir('wal')
subdir('cluster')
subdir('locks')
subdir('logging')
subdir('metrics')
subdir('config')
subdir('daemon')
subdir('sim')
subdir('tiering')
subdir('mirror')

# Several units, because a program links each unit as a whole, and few programs need all of this library.
common_lib = static_library('cairn_common', common_sources,
  kwargs: core_code + {'override_options': core_code['override_options'] + ['unity_size=32']}, include_directories: root_inc,
  dependencies: [dep_schema, dep_uring, dep_isal, dep_jerasure, dep_openssl, dep_toml, dep_cli11, dep_leveldb, dep_threads])
dep_common = declare_dependency(link_with: common_lib, include_directories: root_inc,
  dependencies: [dep_schema, dep_uring, dep_isal, dep_jerasure, dep_openssl, dep_leveldb, dep_threads])

subdir('audit')
subdir('load')

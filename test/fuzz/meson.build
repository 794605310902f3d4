# libFuzzer targets, built on demand: ninja -C build-fuzz test/fuzz/frame_fuzz (see README.md).
foreach name : ['frame_fuzz', 'header_fuzz']
  executable(name, name + '.cc', include_directories: root_inc, dependencies: dep_common,
    cpp_args: '-fsanitize=fuzzer', link_args: '-fsanitize=fuzzer', build_by_default: false)
endforeach
executable('nbd_fuzz', 'nbd_fuzz.cc', include_directories: root_inc, dependencies: dep_nbd,
  cpp_args: '-fsanitize=fuzzer', link_args: '-fsanitize=fuzzer', build_by_default: false)
executable('timeseries_fuzz', 'timeseries_fuzz.cc', include_directories: root_inc, dependencies: dep_gateway,
  cpp_args: '-fsanitize=fuzzer', link_args: '-fsanitize=fuzzer', build_by_default: false)
executable('document_fuzz', 'document_fuzz.cc', include_directories: root_inc, dependencies: dep_redis,
  cpp_args: '-fsanitize=fuzzer', link_args: '-fsanitize=fuzzer', build_by_default: false)
executable('s3_fuzz', 's3_fuzz.cc', include_directories: root_inc, dependencies: dep_s3,
  cpp_args: '-fsanitize=fuzzer', link_args: '-fsanitize=fuzzer', build_by_default: false)
executable('stream_fuzz', 'stream_fuzz.cc', meson.project_source_root() / 'tools/cairn/transfer/stream.cc',
  include_directories: root_inc, dependencies: [dep_common, dep_xxhash],
  cpp_args: '-fsanitize=fuzzer', link_args: '-fsanitize=fuzzer', build_by_default: false)
executable('disk_cache_fuzz', 'disk_cache_fuzz.cc', meson.project_source_root() / 'client/disk_cache/summary.cc',
  include_directories: root_inc, dependencies: [dep_common, dep_xxhash],
  cpp_args: '-fsanitize=fuzzer', link_args: '-fsanitize=fuzzer', build_by_default: false)
executable('proof_fuzz', 'proof_fuzz.cc', include_directories: root_inc, dependencies: dep_proof,
  cpp_args: '-fsanitize=fuzzer', link_args: '-fsanitize=fuzzer', build_by_default: false)

# libFuzzer targets. tools/fuzz builds and runs them.
# GCC has no libFuzzer, but tools/check compiles recently changed sources with it.
fuzzer_args = is_gcc ? [] : ['-fsanitize=fuzzer']
foreach name, parser : {
  'dav_fuzz': [dep_dav, dep_hdfs, dep_sftp],
  'disk_cache_fuzz': declare_dependency(sources: files('../../client/disk_cache/summary.cc'), dependencies: dep_xxhash),
  'document_fuzz': dep_redis,
  'frame_fuzz': dep_common,
  'header_fuzz': dep_common,
  'nbd_fuzz': dep_nbd,
  'nvme_fuzz': dep_nbd,
  'proof_fuzz': dep_proof,
  's3_access_fuzz': dep_s3,
  's3_fuzz': dep_s3,
  'stream_fuzz': declare_dependency(sources: files('../../tools/cairn/transfer/stream.cc',
    '../../tools/cairn/transfer/resume_point.cc'), dependencies: dep_xxhash),
  'timeseries_fuzz': dep_gateway,
  'virtqueue_fuzz': dep_nbd,
}
  executable(name, name + '.cc', include_directories: root_inc, dependencies: [parser, dep_common],
    cpp_args: fuzzer_args + ['-include' + meson.project_source_root() / 'common/schema/kj_fix.h'],
    link_args: fuzzer_args, build_by_default: false)
endforeach

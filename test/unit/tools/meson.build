test('tools', executable('test_tools', 'chunk_findings_test.cc', 'erasure_code_test.cc', 'looks_test.cc', 'proof_test.cc',
  'second_look_test.cc', 'nbd/credentials_test.cc', 'nbd/handshake_test.cc', 'nbd/vhost/virtqueue_test.cc',
  'nbd/nvme/access_test.cc', 'nbd/nvme/block_command_test.cc', 'nbd/nvme/identity_test.cc', 'nbd/nvme/tls_keys_test.cc',
  meson.project_source_root() / 'tools/cairn/second_look.cc',
  meson.project_source_root() / 'tools/cairn/chunk_findings.cc',
  meson.project_source_root() / 'tools/cairn/erasure_code.cc',
  'trace_paths_test.cc', meson.project_source_root() / 'tools/cairn/speed/trace_paths.cc',
  'top_rows_test.cc', meson.project_source_root() / 'tools/cairn/top_rows.cc',
  'notify_test.cc', meson.project_source_root() / 'tools/cairn/notify/tracker.cc',
  'watch_test.cc', meson.project_source_root() / 'tools/cairn/watch/translate.cc',
  'stream_test.cc', meson.project_source_root() / 'tools/cairn/transfer/stream.cc', dependencies: [dep_nbd, dep_proof, dep_xxhash, dep_load],
  kwargs: test_program))
subdir('gateway')
subdir('tierd')

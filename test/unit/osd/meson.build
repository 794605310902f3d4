osd_tests = files('device_signature_test.cc')
subdir('store')
subdir('service')
osd_tests += files('bucket/bucket_file_test.cc', 'bucket/point_writer_test.cc', 'bucket/s3_settings_test.cc')
test('osd', executable('test_osd', osd_tests, dependencies: dep_osd, kwargs: test_program),
  timeout: 600, priority: 1)  # long, so it must not be the last to begin

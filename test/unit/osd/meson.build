osd_tests = files('device_signature_test.cc')
subdir('store')
subdir('service')
osd_tests += files('bucket/bucket_file_test.cc', 'bucket/point_writer_test.cc', 'bucket/s3_settings_test.cc')
osd_tests += files('cache/read_cache_test.cc')
osd_tests += files('devices/monitor_test.cc', 'devices/scanner_test.cc', 'devices/smartctl_test.cc')
cases = static_library('osd_cases', osd_tests, dependencies: dep_osd, kwargs: test_code)
test('osd', executable('test_osd', link_whole: [common_lib, osd_lib, cases, doctest_main], dependencies: dep_osd),
  timeout: 600, priority: 1)  # long, so it must not be the last to begin

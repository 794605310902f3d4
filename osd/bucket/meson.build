osd_sources += files(
  'bucket.cc',
  'bucket_file.cc',
  'point_format.cc',
  'point_reader.cc',
  'point_records.cc',
  'point_writer.cc',
  'recent_downloads.cc',
  's3_settings.cc',
  'segment_records.cc',
  'spool.cc',
  'uploader.cc',
)
# Only the daemon talks to a real service.
osd_s3_sources = files('s3_request.cc', 's3_store.cc')

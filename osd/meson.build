osd_sources = files('device_signature.cc')
subdir('store')
subdir('service')
subdir('bucket')
subdir('devices')
osd_lib = static_library('cairn_osd', osd_sources, kwargs: core_code, include_directories: root_inc, dependencies: [dep_audit, dep_blkid, dep_lz4, dep_zstd])
dep_osd = declare_dependency(link_with: osd_lib, dependencies: [dep_audit, dep_blkid, dep_lz4, dep_zstd])
cairn_osd = executable('cairn-osd', 'main.cc', 'rebuild.cc', osd_s3_sources, dependencies: [dep_osd, dep_cli11, dep_curl, dep_pugixml], include_directories: root_inc, install: true,
  kwargs: edge_code)

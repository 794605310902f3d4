s3_lib = static_library('cairn_s3',
  files('bucket.cc', 'bucket_ops.cc', 'call.cc', 'credentials.cc', 'digest.cc', 'fault.cc', 'list_ops.cc', 'listing.cc',
    'object_ops.cc', 'payload.cc', 'record.cc', 'request.cc', 'routes.cc', 'service.cc', 'signature.cc', 'store.cc',
    'text.cc', 'upload_ops.cc', 'xml_body.cc'),
  override_options: edge_options,
  cpp_pch: '../../../common/pch/common_pch.h', include_directories: root_inc,
  dependencies: [dep_gateway, dep_isal, dep_pugixml])
dep_s3 = declare_dependency(link_with: s3_lib, dependencies: [dep_gateway, dep_pugixml])

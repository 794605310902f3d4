s3_lib = static_library('cairn_s3',
  files('bucket.cc', 'bucket_locks.cc', 'bucket_ops.cc', 'call.cc', 'credentials.cc', 'digest.cc', 'fault.cc',
    'history.cc', 'lifecycle.cc', 'lifecycle_xml.cc', 'list_ops.cc', 'listing.cc', 'object_ops.cc', 'objects.cc',
    'payload.cc', 'protection.cc', 'record.cc', 'request.cc', 'routes.cc', 'service.cc', 'setting_ops.cc',
    'signature.cc', 'store.cc', 'sweep.cc', 'tags.cc', 'text.cc', 'upload.cc', 'upload_ops.cc', 'version.cc',
    'version_listing.cc', 'version_ops.cc', 'versioning.cc', 'xml_body.cc', 'xml_tree.cc', '../../cairn/mirror/records.cc',
    'credentials_file.cc', '../download.cc', '../form_input.cc',
    'access/cors.cc', 'access/form.cc', 'access/identity_token.cc', 'access/json_input.cc', 'access/policy.cc',
    'access/policy_json.cc', 'access/provider_keys.cc', 'access/rights.cc', 'access/rule_cache.cc', 'access/sign_in.cc',
    'access/public_block.cc', 'access/temporary_key.cc'),
  kwargs: edge_code,
  include_directories: root_inc,
  dependencies: [dep_gateway, dep_curl, dep_isal, dep_jose, dep_json, dep_pugixml])
dep_s3 = declare_dependency(link_with: s3_lib, dependencies: [dep_gateway, dep_json, dep_pugixml])

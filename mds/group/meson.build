group_lib = static_library('cairn_mds_group',
  files('enrollment.cc', 'etcd_arbiter.cc', 'file_arbiter.cc', 'follower.cc', 'follower_link.cc', 'leader.cc',
    'member.cc', 'member_file.cc', 'member_log.cc', 'mirror.cc', 'record.cc', 'replica.cc', 'roster.cc'),
  dependencies: [dep_mds, dep_json, dep_xxhash, dep_curl],
  kwargs: edge_code)
dep_mds_group = declare_dependency(link_with: group_lib, dependencies: dep_mds)

common_sources += files('cluster_key.cc', 'credential.cc', 'message.cc', 'frame.cc', 'rpc_client.cc', 'rpc_server.cc')

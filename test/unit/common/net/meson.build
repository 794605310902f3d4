common_tests += files('endpoint_test.cc', 'subnet_test.cc', 'tls_peer_test.cc', 'tls_stream_test.cc', 'uring_network_test.cc')

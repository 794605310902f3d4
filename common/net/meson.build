common_sources += files('endpoint.cc', 'lobby.cc', 'own_address.cc', 'stream_reader.cc', 'subnet.cc',
  'tls_handshake.cc', 'tls_records.cc', 'tls_stream.cc', 'uring_network.cc')

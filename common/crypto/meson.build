common_sources += files('ciphers.cc', 'disk_keys.cc', 'key_command.cc', 'key_file.cc', 'secret_file.cc')

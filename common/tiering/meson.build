common_sources += files('rule.cc')

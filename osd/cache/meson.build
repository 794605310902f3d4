osd_sources += files('line_table.cc', 'read_cache.cc', 'ssd_lines.cc')

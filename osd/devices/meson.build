osd_sources += files('monitor.cc', 'scanner.cc', 'smartctl.cc')

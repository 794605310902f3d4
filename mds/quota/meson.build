mds_sources += files('ledger.cc', 'reservations.cc', 'service.cc', 'table.cc', 'verify.cc')

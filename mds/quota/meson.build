mds_sources += files('account.cc', 'ledger.cc', 'reservations.cc', 'service.cc', 'table.cc', 'verify.cc')

mds_sources += files('account.cc', 'ledger.cc', 'owner_ledger.cc', 'owner_table.cc', 'reservations.cc',
  'service.cc', 'table.cc', 'verify.cc')

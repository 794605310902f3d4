# The trail from the command to the verifier, across its modules.
test('audit', executable('test_audit', 'auditor_test.cc', 'trail_test.cc', '../../common/audit/query_test.cc',
    '../../common/audit/verifier_test.cc', '../../osd/service/kept_seals_test.cc', '../state/fixture.cc', '../state/model.cc',
    dependencies: [dep_mds, dep_osd, dep_client], kwargs: test_program),
  timeout: 300)

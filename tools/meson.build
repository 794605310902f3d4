subdir('cinder')
subdir('csi')
subdir('deploy')
subdir('docker')
subdir('manila')
subdir('proxmox')
subdir('tierd')
subdir('tls')
subdir('gateway')
subdir('nbd')

# The commands wait for servers most of the time, and -O2 would double their compilation.
# The code of a mount is in libraries, which keep -O2.
command_code = compiled_at['g']

cairn_sources = files(
  'cairn/main.cc', 'cairn/command.cc', 'cairn/output.cc', 'cairn/embedded.cc', 'cairn/find_cluster.cc', 'cairn/daemon_process.cc', 'cairn/spawn.cc',
  'cairn/up.cc', 'cairn/down.cc', 'cairn/mount.cc', 'cairn/cluster_view.cc', 'cairn/status.cc', 'cairn/top.cc', 'cairn/pool.cc',
  'cairn/osd.cc', 'cairn/scrub.cc', 'cairn/snapshot.cc', 'cairn/osd_calls.cc', 'cairn/path_walk.cc', 'cairn/why.cc',
  'cairn/chunk_findings.cc', 'cairn/stored_chunks.cc', 'cairn/erasure_code.cc', 'cairn/fsck_repair.cc',
  'cairn/snapshot_diff.cc', 'cairn/tree_diff.cc',
  'cairn/key_clients.cc', 'cairn/key_options.cc', 'cairn/whole_file.cc',
  'cairn/second_look.cc', 'cairn/snapshot_list.cc', 'cairn/fsck.cc', 'cairn/key.cc', 'cairn/mds.cc', 'cairn/view.cc')
cairn_sources += files('cairn/quota.cc', 'cairn/quota_owners.cc', 'cairn/quota_report.cc')
cairn_sources += files('cairn/volume.cc', 'cairn/volume_export.cc', 'cairn/volume_list.cc',
  'cairn/volume_session.cc', 'cairn/volume_use.cc')
# The parts of the commands that need no CLI11. They form a second unit, which compiles beside the first.
work_sources = files('cairn/loop_device.cc', 'cairn/volume_holders.cc', 'cairn/volume_map.cc')
work_sources += files('cairn/iscsi/target.cc', 'cairn/iscsi/tgtd.cc')
cairn_sources += files('cairn/cluster_change.cc', 'cairn/osd_share.cc', 'cairn/pool_set.cc', 'cairn/pool_show.cc')
cairn_sources += files('cairn/plan.cc', 'cairn/plan/forecast.cc', 'cairn/plan/print.cc', 'cairn/plan/scenario.cc')
cairn_sources += files('cairn/pool_migrate.cc', 'cairn/tier.cc', 'cairn/tier_run.cc', 'cairn/tier_show.cc')
cairn_sources += files('cairn/expire.cc', 'cairn/read_only.cc', 'cairn/trash.cc', 'cairn/trash_files.cc', 'cairn/trash_tree.cc')
cairn_sources += files('cairn/snapshot_versions.cc', 'cairn/worm.cc')
cairn_sources += files('cairn/client.cc', 'cairn/config.cc', 'cairn/osd_disks.cc', 'cairn/osd_maintenance.cc', 'cairn/exit_note.cc', 'cairn/umount.cc', 'cairn/utab.cc')
cairn_sources += files('cairn/keeper.cc', 'cairn/limit.cc', 'cairn/mount_control.cc', 'cairn/mount_process.cc', 'cairn/reload.cc', 'cairn/successor.cc',
  'cairn/watchdog.cc')
work_sources += files('cairn/long_paths.cc', 'cairn/metrics_port.cc', 'cairn/stop_signals.cc')
cairn_sources += files('cairn/snapshot_schedule.cc', 'cairn/snapshot_transfer.cc')
work_sources += files('cairn/transfer/applier.cc', 'cairn/transfer/commands.cc', 'cairn/transfer/file_changes.cc',
  'cairn/transfer/checkpoints.cc', 'cairn/transfer/flag_changes.cc', 'cairn/transfer/resume_point.cc',
  'cairn/transfer/quota_plan.cc', 'cairn/transfer/spool.cc', 'cairn/transfer/stage.cc',
  'cairn/transfer/dir_settings.cc', 'cairn/transfer/live_attributes.cc',
  'cairn/transfer/bucket_warnings.cc',
  'cairn/transfer/ledger.cc', 'cairn/transfer/new_tree.cc', 'cairn/transfer/site.cc', 'cairn/transfer/stream.cc',
  'cairn/transfer/stream_io.cc', 'cairn/transfer/tree_changes.cc', 'cairn/transfer/tree_update.cc',
  'cairn/transfer/view_states.cc')
cairn_sources += files('cairn/volume_transfer.cc')
work_sources += files('cairn/transfer/image_series.cc', 'cairn/transfer/qcow2.cc', 'cairn/transfer/volume_backup.cc',
  'cairn/transfer/volume_changes.cc')
cairn_sources += files('cairn/mirror.cc')
work_sources += files('cairn/mirror/link.cc', 'cairn/mirror/remote.cc', 'cairn/mirror/report.cc',
  'cairn/mirror/roles.cc', 'cairn/mirror/round.cc', 'cairn/mirror/runner.cc', 'cairn/mirror/serve.cc',
  'cairn/mirror/routes.cc', 'cairn/mirror/settings.cc', 'cairn/mirror/side.cc')

walk_lib = static_library('cairn_walk', files('cairn/tree_walk.cc'), include_directories: root_inc, kwargs: edge_code)
cairn_sources += files('cairn/bulk.cc')
work_sources += files('cairn/bulk/mount_visitor.cc', 'cairn/bulk/removal.cc', 'cairn/bulk/usage.cc', 'cairn/bulk/warming.cc',
  'cairn/bulk/breakdown.cc', 'cairn/bulk/copier.cc', 'cairn/bulk/copy.cc', 'cairn/bulk/copy_attributes.cc', 'cairn/bulk/copy_data.cc',
  'cairn/bulk/copy_ends.cc', 'cairn/bulk/layer_files.cc',
  'cairn/bulk/new_file.cc', 'cairn/bulk/node.cc',
  'cairn/bulk/exclusion.cc', 'cairn/bulk/pruning.cc')

cairn_sources += files('cairn/proof.cc', 'cairn/proof_verify.cc', 'cairn/proof/snapshot_plan.cc')
proof_lib = static_library('cairn_proof',
  files('cairn/proof/formats.cc', 'cairn/proof/merkle.cc', 'cairn/proof/scan.cc'),
  include_directories: root_inc, link_with: walk_lib, dependencies: [dep_audit, dep_openssl], kwargs: edge_code)
dep_proof = declare_dependency(link_with: proof_lib, dependencies: dep_audit)

cairn_sources += files('cairn/audit.cc', 'cairn/audit_query.cc', 'cairn/audit_search.cc', 'cairn/audit_verify.cc')

cairn_sources += files('cairn/web.cc', 'cairn/web/monitor.cc', 'cairn/web/routes.cc')
# A library of its own, so that a change of the page does not recompile the commands.
web_page = custom_target('web_page', output: 'web_page.cc',
  input: files('cairn/web/page/index.html', 'cairn/web/page/style.css', 'cairn/web/page/icon.svg',
    'cairn/web/page/charts.js', 'cairn/web/page/dom.js', 'cairn/web/page/format.js', 'cairn/web/page/main.js',
    'cairn/web/page/placement.js', 'cairn/web/page/sections.js'),
  command: [find_program('python3'), files('cairn/web/embed.py'), '@INPUT@'], capture: true)
web_page_lib = static_library('cairn_web_page', web_page, include_directories: root_inc, override_options: ['unity=off'])

cairn_sources += files('cairn/bench.cc', 'cairn/trace.cc')
work_sources += files('cairn/speed/bench_files.cc', 'cairn/speed/bench_report.cc', 'cairn/speed/bench_run.cc', 'cairn/speed/figures.cc',
  'cairn/speed/trace_paths.cc', 'cairn/speed/trace_run.cc', 'cairn/speed/trace_stream.cc',
  'cairn/speed/trace_summary.cc')

cairn_sources += files('cairn/watch.cc')
work_sources += files('cairn/watch/arrivals.cc', 'cairn/watch/closes.cc', 'cairn/watch/messages.cc', 'cairn/watch/position.cc', 'cairn/watch/receiver.cc',
  'cairn/watch/inotify.cc', 'cairn/watch/kernel_events.cc',
  'cairn/watch/trail_reader.cc', 'cairn/watch/translate.cc', 'cairn/watch/watcher.cc', 'cairn/webhook.cc', 'gateway/download.cc')

cairn_sources += files('cairn/backup_directory.cc', 'cairn/mds_backup.cc')

work_sources += files('cairn/top_by.cc', 'cairn/top_rows.cc')

cairn_sources += files('cairn/history.cc')
cairn_sources += files('cairn/notify.cc')
work_sources += files('cairn/notify/message.cc', 'cairn/notify/receivers.cc', 'cairn/notify/run.cc', 'cairn/notify/tracker.cc')

cairn_sources += files('cairn/dedupe.cc')
work_sources += files('cairn/dedupe_run.cc')

cairn_sources += files('cairn/find.cc')
work_sources += files('cairn/find/chunk_filter.cc', 'cairn/find/matches.cc', 'cairn/find/search.cc')

cairn_sources += files('cairn/completion/answer.cc', 'cairn/completion/line.cc', 'cairn/completion/values.cc')

cairn_sources += files('cairn/report.cc')
work_sources += files('cairn/report/archive.cc', 'cairn/report/parts.cc', 'cairn/report/secrets.cc', 'cairn/report/sources.cc',
  'cairn/report/tar.cc')

cairn_sources += files('cairn/cache.cc', 'cairn/daemon_starts.cc', 'cairn/embedded_metrics.cc', 'cairn/embedded_ports.cc',
  'cairn/mds_group.cc', 'cairn/osd_add.cc',
                       'cairn/osd_stores.cc',
  'cairn/osd_doubts.cc', 'cairn/osd_selection.cc', 'cairn/sync.cc')
work_lib = static_library('cairn_work', work_sources, include_directories: root_inc, link_with: walk_lib,
  dependencies: [dep_audit, dep_client_fuse, dep_client_views, dep_curl, dep_http, dep_json, dep_nbd, dep_tierd, dep_xxhash, dep_load],
  kwargs: command_code)
cairn = executable('cairn', cairn_sources, include_directories: root_inc, link_with: [web_page_lib, work_lib],
  dependencies: [dep_audit, dep_client_fuse, dep_client_views, dep_http, dep_nbd, dep_proof, dep_tierd, dep_cli11, dep_json, dep_libmount, dep_xxhash], install: true,
  kwargs: command_code)

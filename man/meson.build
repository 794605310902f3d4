# Hand-written pages, and cairn.conf(5), which the tables of settings write themselves.
install_man('cairn.1', 'cairn-audit.7', 'cairn-batch.7', 'cairn-parallel.7', 'cairn-cache.7', 'cairn-cloud.7', 'cairn-compression.7', 'cairn-dedupe.7', 'cairn-encryption.7', 'cairn-posix.7', 'cairn-timeseries.7', 'cairn-mds.8', 'cairn-osd.8')
install_man('cairn-history.7', 'cairn-notify.7')
install_man('cairn-iscsi.7', 'cairn-nvme.7', 'cairn-vhost.7', 'cairn-virtiofs.7', 'cairn-volume-backup.7')
install_man('cairn-kerberos.7', 'cairn-ldap.7', 'cairn-sftp.7')
install_man('cairn-hadoop.7', 'cairn-inotify.7', 'cairn-mirror.7', 'cairn-monitoring.7', 'cairn-shares.7', 'cairn-watch.7', 'cairn-webdav.7')
install_man('cairn-keys.7', 'cairn-proof.7', 'cairn-protection.7', 'cairn-s3-access.7', 'cairn-s3-events.7', 'cairn-s3-website.7', 'cairn-user-keys.7')
install_man('cairn-documents.7', 'cairn-expiry.7', 'cairn-kv.7', 'cairn-quota.7', 'cairn-s3.7', 'cairn-send.7', 'cairn-trash.7')
install_man('cairn-worm.7')
install_man('cairn-totals.7')
install_man('cairn-mds-backup.7', 'cairn-mds-group.7', 'cairn-web.7', 'cairn-nbd.8', 'cairn-gateway.8', 'cairn-tierd.8')
install_man('cairn-outages.7', 'cairn-restart.7')
install_man('cairn-config.7', 'cairn-disks.7', 'cairn-hdd.7', 'cairn-limits.7', 'cairn-placement.7', 'cairn-pools.7', 'cairn-top.7')
install_man('cairn-cinder.7', 'cairn-plan.7')
install_man('libcairn.3')
install_man('cairn-kubernetes-network.7')
install_man('cairn-manila.7', 'cairn-nomad.7')
install_man('cairn-csi.8', 'cairn-kubernetes.7', 'cairn-deploy.8', 'cairn-docker.8', 'cairn-proxmox.7')
install_man('cairn-install.7', 'cairn-speed.7')

conf_page_generator = executable('generate_conf_page', 'generate.cc', dependencies: dep_common, kwargs: edge_code)
mount_page = custom_target('mount.cairn.8',
  input: 'mount.cairn.8',
  output: 'mount.cairn.8',
  command: [conf_page_generator, '--mount'],
  feed: true,
  capture: true,
  install: true,
  install_dir: get_option('mandir') / 'man8')
conf_page = custom_target('cairn.conf.5',
  depends: mount_page,  # one target builds both pages
  output: 'cairn.conf.5',
  command: conf_page_generator,
  capture: true,
  build_by_default: true,
  install: true,
  install_dir: get_option('mandir') / 'man5')

# Here and not in test/lint, because the generated page is known only now. The programs are built by
# the default target; what they say with --help is compared with their pages.
test('man', find_program('python3'), suite: 'lint', timeout: 60,
  args: ['-B', meson.project_source_root() / 'test/lint/man.py', meson.current_source_dir(),
         conf_page, conf_page_generator,
         meson.project_build_root() / 'tools/cairn',
         meson.project_build_root() / 'mds/cairn-mds',
         meson.project_build_root() / 'osd/cairn-osd',
         meson.project_build_root() / 'tools/nbd/cairn-nbd',
         meson.project_build_root() / 'tools/tierd/cairn-tierd',
         meson.project_build_root() / 'tools/gateway/cairn-gateway'])

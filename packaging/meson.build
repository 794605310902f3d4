# What a machine needs beside the binaries (which their own folders install) and the man pages.
unit_values = {'bindir': get_option('prefix') / get_option('bindir'),
  'libexecdir': get_option('prefix') / get_option('libexecdir')}
unit_dir = get_option('prefix') / 'lib/systemd/system'
foreach unit : ['cairn-docker.service', 'cairn-gateway.service', 'cairn-mirror@.service', 'cairn-smart.service',
  'cairn-manila.service', 'cairn-mds.service', 'cairn-osd@.service', 'cairn-nbd@.service', 'cairn-nbd@.socket', 'cairn-notify.service',
                'cairn-mds-backup.service', 'cairn-tierd.service', 'cairn-unmount.service', 'cairn-watch@.service', 'cairn-web.service']
  configure_file(input: 'systemd' / unit + '.in', output: unit, configuration: unit_values,
    install: true, install_dir: unit_dir)
endforeach
install_data('systemd/cairn-docker.socket', 'systemd/cairn-etcd.service', install_dir: unit_dir)
install_data('systemd/cairn-smart.timer', install_dir: unit_dir)
install_data('cairn-detach-images', 'cairn-smart', install_dir: get_option('libexecdir'), install_mode: 'rwxr-xr-x')
install_symlink('cairn-unmount.service', install_dir: unit_dir / 'remote-fs.target.wants',
  pointing_to: '../cairn-unmount.service')
# A user and directories for each daemon's package: the same lines, each package its own file.
foreach daemon : ['cairn-gateway', 'cairn-mds', 'cairn-osd', 'cairn-nbd', 'cairn-tierd']
  install_data('systemd/sysusers.conf', rename: daemon + '.conf',
    install_dir: get_option('prefix') / 'lib/sysusers.d')
  install_data('systemd/tmpfiles.conf', rename: daemon + '.conf',
    install_dir: get_option('prefix') / 'lib/tmpfiles.d')
endforeach

# mount(8) looks in /sbin for the helper of a type: of "cairn", and of "fuse.cairn", which is what the
# kernel calls it once it is mounted (`mount -o remount`, `umount`). `cairn` sees by its name what it is to do.
foreach name : ['mount.cairn', 'mount.fuse.cairn', 'umount.fuse.cairn']
  install_symlink(name, install_dir: get_option('sbindir'),
    pointing_to: '../' + get_option('bindir') / 'cairn')
  # It does not look in /usr/local.
  if get_option('prefix') == '/usr/local'
    install_symlink(name, install_dir: '/usr/sbin',
      pointing_to: get_option('prefix') / get_option('bindir') / 'cairn')
  endif
endforeach

# The rules are a link into the chart, because Helm reads no file outside of it.
install_subdir('monitoring', install_dir: get_option('datadir') / 'cairn', exclude_files: 'cairn-alerts.yml')
install_data('helm/cairn/cairn-alerts.yml', install_dir: get_option('datadir') / 'cairn/monitoring')

install_data('completion/cairn.bash', rename: 'cairn',
  install_dir: get_option('datadir') / 'bash-completion/completions')
install_data('completion/cairn.fish', install_dir: get_option('datadir') / 'fish/vendor_completions.d')
install_data('completion/cairn.zsh', rename: '_cairn', install_dir: get_option('datadir') / 'zsh/site-functions')

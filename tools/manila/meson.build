# Nothing is built: the program also runs from the source tree.
manila_dir = get_option('datadir') / 'cairn-manila'
install_data('cairn-manila', install_dir: manila_dir, install_mode: 'rwxr-xr-x')
install_subdir('cairn_manila', install_dir: manila_dir, exclude_directories: '__pycache__')
install_symlink('cairn-manila', install_dir: get_option('bindir'), pointing_to: '..' / manila_dir / 'cairn-manila')
# Manila imports the driver, which needs no cairn_csi.
install_symlink('cairn_manila', install_dir: python_dir, pointing_to: '../../..' / manila_dir / 'cairn_manila')
# The store is installed here too, so the package needs neither cairn-csi nor gRPC.
foreach module : ['__init__', 'disks', 'errors', 'locks', 'mounts', 'obstacles', 'protection', 'records', 'removal',
                  'rules', 'site', 'store']
  install_data('../csi/cairn_csi' / module + '.py', install_dir: manila_dir / 'cairn_csi')
endforeach

# Nothing is built: the program also runs from the source tree.
csi_dir = get_option('datadir') / 'cairn-csi'
install_data('cairn-csi', install_dir: csi_dir, install_mode: 'rwxr-xr-x')
install_subdir('cairn_csi', install_dir: csi_dir, exclude_directories: '__pycache__')
install_symlink('cairn-csi', install_dir: get_option('bindir'), pointing_to: '..' / csi_dir / 'cairn-csi')

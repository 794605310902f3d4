# Nothing is built: the program also runs from the source tree.
deploy_dir = get_option('datadir') / 'cairn-deploy'
install_data('cairn-deploy', install_dir: deploy_dir, install_mode: 'rwxr-xr-x')
install_subdir('cairn_deploy', install_dir: deploy_dir, exclude_directories: '__pycache__')
install_symlink('cairn-deploy', install_dir: get_option('bindir'), pointing_to: '..' / deploy_dir / 'cairn-deploy')

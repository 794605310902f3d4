install_subdir('cairn_cinder', install_dir: python_dir, exclude_directories: '__pycache__')

# Proxmox VE looks for plugins only in /usr/share/perl5/PVE/Storage/Custom.
foreach modules : ['Cairn', 'PVE']
  install_subdir(modules, install_dir: get_option('datadir') / 'perl5')
endforeach

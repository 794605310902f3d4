# Replaces the cluster filesystem of Proxmox VE: /etc/pve is a directory that the nodes share.
package PVE::Cluster;

use 5.036;

use Exporter qw(import);
use PVE::Tools;

our @EXPORT_OK = qw(cfs_lock_file cfs_read_file cfs_register_file cfs_write_file);

my %files;

sub cfs_register_file ($name, $parse, $format = undef) {
    $files{$name} = { parse => $parse, format => $format };
    return;
}

sub cfs_read_file ($name) {
    my $path = "/etc/pve/$name";
    return {} if !$files{$name};
    return $files{$name}{parse}->($path, -e $path ? PVE::Tools::file_get_contents($path) : '');
}

sub cfs_write_file ($name, $data) {
    return PVE::Tools::file_set_contents("/etc/pve/$name", $files{$name}{format}->($name, $data));
}

sub cfs_lock_file    ($name, @rest) { return PVE::Tools::lock_file("/etc/pve/$name.lock", @rest) }
sub cfs_lock_storage ($name, @rest) { return cfs_lock_file("storage-$name", @rest) }

sub get_vmlist         (@) { return {} }
sub broadcast_tasklist (@) { return }
sub log_msg            (@) { return }

1;

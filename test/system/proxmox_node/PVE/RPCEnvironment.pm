# Replaces the access control of Proxmox VE, whose users live in the cluster filesystem: root may do everything.
package PVE::RPCEnvironment;

use 5.036;

use parent 'PVE::RESTEnvironment';

sub get       (@) { return PVE::RESTEnvironment->get }
sub check     (@) { return 1 }
sub check_any (@) { return 1 }

sub PVE::AccessControl::remove_storage_access (@) { return }

1;

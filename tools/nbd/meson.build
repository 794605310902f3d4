compiler.has_header('nvme/types.h', required: true)
# <linux/tcp.h> in receipt.cc excludes <netinet/tcp.h> from the other sources.
nbd_lib = static_library('cairn_nbd',
  files('handshake.cc', 'connection.cc', 'credentials.cc', 'gate.cc', 'listen.cc', 'owner.cc', 'receipt.cc', 'server.cc',
    'uri.cc', 'volume.cc', 'vhost/block_request.cc', 'vhost/channel.cc', 'vhost/disk.cc', 'vhost/guest_memory.cc',
    'vhost/hypervisor.cc', 'vhost/record_file.cc', 'vhost/shared_file.cc', 'vhost/virtqueue.cc', 'outbox.cc',
    'nvme/access.cc', 'nvme/authentication.cc', 'nvme/block_command.cc', 'nvme/controller.cc', 'nvme/identity.cc',
    'nvme/key_file.cc', 'nvme/link.cc', 'nvme/pages.cc', 'nvme/queue_pair.cc', 'nvme/subsystem.cc', 'nvme/tls_keys.cc'),
  kwargs: edge_code,
  include_directories: root_inc, dependencies: [dep_client, dep_tls])
dep_nbd = declare_dependency(link_with: nbd_lib, dependencies: [dep_client, dep_tls])
cairn_nbd = executable('cairn-nbd', 'main.cc', dependencies: [dep_nbd, dep_cli11], include_directories: root_inc,
  install: true, kwargs: edge_code)

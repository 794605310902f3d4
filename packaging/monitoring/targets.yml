# The daemons of a cluster of several machines, for Prometheus; see cairn-monitoring(7).
# `cluster` is a name of your choice. `daemon` is mds, osd, tierd, gateway, nbd, mirror or mount.
- labels: {cluster: main, daemon: mds}
  targets: ["storage1:7701", "storage2:7701", "storage3:7701"]
- labels: {cluster: main, daemon: osd}
  targets: ["storage1:7900", "storage2:7900", "storage3:7900"]
# - labels: {cluster: main, daemon: tierd}
#   targets: ["storage1:7721"]
# - labels: {cluster: main, daemon: gateway}
#   targets: ["storage1:7711"]
# - labels: {cluster: main, daemon: mount}
#   targets: ["client1:7731", "client2:7731"]

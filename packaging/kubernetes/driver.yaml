apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: csi.cairn
spec:
  attachRequired: false
  fsGroupPolicy: File
  volumeLifecycleModes: [Persistent]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: cairn
provisioner: csi.cairn
allowVolumeExpansion: true
reclaimPolicy: Delete
# parameters:
#   pool: fast
#   inodes: "1000000"

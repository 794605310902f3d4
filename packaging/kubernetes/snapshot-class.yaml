apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: cairn
driver: csi.cairn
deletionPolicy: Delete

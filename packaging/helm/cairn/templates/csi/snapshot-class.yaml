{{- if .Values.csi.snapshots }}
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: {{ .Values.storageClass.name }}
driver: csi.cairn
deletionPolicy: Delete
{{- end }}

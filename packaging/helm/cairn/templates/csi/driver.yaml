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
  name: {{ .Values.storageClass.name }}
  {{- if .Values.storageClass.default }}
  {{- `annotations: {storageclass.kubernetes.io/is-default-class: "true"}` | nindent 2 }}
  {{- end }}
provisioner: csi.cairn
allowVolumeExpansion: {{ .Values.csi.expansion }}
reclaimPolicy: {{ .Values.storageClass.reclaimPolicy }}
{{- with .Values.storageClass.parameters }}{{ dict "parameters" . | toYaml | nindent 0 }}{{ end }}
# parameters:
#   pool: fast
#   inodes: "1000000"

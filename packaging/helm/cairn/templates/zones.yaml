{{- if (.Values.zones).enabled }}
# An upgrade does not replace the pods of the mounts. They need the first two objects even after zones are turned off.
apiVersion: v1
kind: ConfigMap
metadata:
  name: cairn-zones
  namespace: {{ .Release.Namespace }}
  annotations: {helm.sh/resource-policy: keep}
data:
  zone.py: |
    {{- .Files.Get "zone.py" | nindent 4 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: zones
  namespace: {{ .Release.Namespace }}
  annotations: {helm.sh/resource-policy: keep}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: cairn-zones
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: cairn-zones
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cairn-zones}
subjects:
  - {kind: ServiceAccount, name: zones, namespace: {{ .Release.Namespace }}}
{{- end }}

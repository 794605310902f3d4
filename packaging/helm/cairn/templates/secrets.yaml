{{- if and .Values.cluster.enabled .Values.cluster.createSecrets }}
{{- $new := dict "cairn" (dict "key" (randBytes 32 | sha256sum | printf "cairn1:%s\n" | b64enc)) }}
{{- if gt (int .Values.mds.count) 1 }}
{{- $authority := genCA "etcd authority" 36500 }}
{{- $hosts := include "cairn.each" (list . "mds" "HOST") | splitList "," | toJson | fromJsonArray }}
{{- $member := genSignedCert "" (list "127.0.0.1") $hosts 36500 $authority }}
{{- $files := dict "ca.crt" (b64enc $authority.Cert) "tls.crt" (b64enc $member.Cert) "tls.key" (b64enc $member.Key) }}
{{- $_ := set $new "cairn-etcd" $files }}
{{- end }}
{{- range $name, $data := $new }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  annotations: {helm.sh/resource-policy: keep}
immutable: true # `helm template` cannot see the old key, and must not replace it
data: {{ (lookup "v1" "Secret" $.Release.Namespace $name).data | default $data | toJson }}
{{- end }}
{{- end }}

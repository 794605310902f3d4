{{/* The values of s3, as JSON. After `helm upgrade --reuse-values`, the defaults of values.yaml may be absent. */}}
{{- define "cairn.s3" }}
  {{- $s3 := dict "replicas" 2 "directory" "s3" "role" "confined" "drainSeconds" 30 "drainDelaySeconds" 5
                  "serviceType" "ClusterIP" "serviceAnnotations" dict "settings" dict "nodeSelector" dict
                  "tolerations" list "resources" (dict "requests" (dict "cpu" "100m" "memory" "512Mi")) }}
  {{- range $key, $value := .Values.s3 }}
    {{- $_ := set $s3 $key $value }}
  {{- end }}
  {{- $_ := set $s3 "keysSecret" ($s3.keysSecret | default "cairn-s3") }}
  {{- $_ := set $s3 "tlsSecret" ($s3.tlsSecret | default "cairn-s3-tls") }}
  {{- toJson $s3 }}
{{- end }}

{{- define "cairn.checkS3" }}
  {{- $s3 := include "cairn.s3" . | fromJson }}
  {{- if not .Values.cluster.enabled }}
    {{- fail "s3.enabled: the chart serves only its own cluster; set it to false, and see SERVICE in cairn-gateway(8)" }}
  {{- end }}
  {{- if eq $s3.directory (.Values.csi.directory | default "kubernetes") }}
    {{- fail (cat "s3.directory:" $s3.directory "holds the volumes of the driver; name another directory") }}
  {{- end }}
  {{- if eq $s3.tlsSecret "cairn-etcd" }}
    {{- fail "s3.tlsSecret: cairn-etcd gives access to etcd; name another Secret, or none" }}
  {{- end }}
  {{- if hasKey $s3.settings "drain_time" }}
    {{- fail "s3.settings.drain_time: the pod's grace period must match it; set s3.drainSeconds instead" }}
  {{- end }}
  {{- range list "drain_delay" "key" "mds" "metrics_listen" "s3_certificate" "s3_keys" "s3_listen"
                 "s3_private_key" "s3_root" }}
    {{- if hasKey $s3.settings . }}
      {{- fail (print "s3.settings." . ": the chart sets this itself; remove it") }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* The checks that values.schema.json cannot make. `lookup` finds nothing under `helm template`. */}}

{{- if not .Values.image }}
  {{- fail "image: is not set; build packaging/kubernetes/Containerfile, push it, and add --set image=NAME:TAG" }}
{{- end }}

{{- $strongSecrets := list "cairn" "cairn-etcd" .Values.csi.adminSecret .Values.csi.mountSecret }}
{{- with (.Values.notify).secret }}
  {{- if not $.Values.cluster.enabled }}
    {{- fail "notify.secret: the chart watches only its own cluster; remove it, and see SETUP in cairn-notify(7)" }}
  {{- else if has . $strongSecrets }}
    {{- fail (cat "notify.secret:" . "has a key with more rights than needed; see NOTIFICATIONS in cairn-kubernetes(7)") }}
  {{- end }}
{{- end }}

{{- with (.Values.web).secret }}
  {{- if not $.Values.cluster.enabled }}
    {{- fail "web.secret: the chart shows only its own cluster; remove it, and see AS A SERVICE in cairn-web(7)" }}
  {{- else if has . $strongSecrets }}
    {{- fail (cat "web.secret:" . "has a key with more rights than needed; see WEB PAGE in cairn-kubernetes-network(7)") }}
  {{- else if eq (toString $.Values.web.tlsSecret) "cairn-etcd" }}
    {{- fail "web.tlsSecret: cairn-etcd gives access to etcd; name another Secret, or none" }}
  {{- end }}
{{- end }}

{{- if (.Values.s3).enabled }}
  {{- include "cairn.checkS3" . }}
{{- end }}

{{- if (.Values.monitoring).enabled }}
  {{- if not .Values.cluster.enabled }}
    {{- fail "monitoring.enabled: the chart watches only its own cluster; set it to false, and see cairn-monitoring(7)" }}
  {{- else if not (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1") }}
    {{- fail (cat "monitoring.enabled: needs the Prometheus operator; install it first, or give `helm template` the option"
                  "--api-versions monitoring.coreos.com/v1") }}
  {{- else if and .Values.monitoring.mountPort (join "," .Values.csi.mountOptions | contains "metrics_listen=") }}
    {{- fail "monitoring.mountPort: csi.mountOptions also has metrics_listen; remove it there" }}
  {{- end }}
{{- end }}

{{- if .Values.cluster.enabled }}
  {{- if lt (int .Values.osd.count) (int .Values.cluster.copies) }}
    {{- fail "osd.count: is below cluster.copies, and each copy needs an OSD; add OSDs, or lower cluster.copies" }}
  {{- end }}
  {{- if not .Values.csi.mountPods }}
    {{- fail "csi.mountPods: only pods can resolve the names of a cluster inside Kubernetes; set it to true" }}
  {{- end }}

  {{- include "cairn.checkEncryption" . }}

  {{- if (.Values.zones).enabled }}
    {{- $copies := int .Values.cluster.copies }}
    {{- if or (lt (int .Values.mds.count) 3) (lt (int .Values.osd.count) 3) (lt $copies 2) }}
      {{- fail "zones.enabled: a lost zone would stop this cluster; give at least mds.count=3,osd.count=3,cluster.copies=2" }}
    {{- end }}
    {{- if hasKey .Values.osd.settings "rack" }}
      {{- fail "osd.settings.rack: with zones.enabled, the rack is the node's zone; remove it" }}
    {{- end }}
    {{- /* Only for a new label: other upgrades must work while a zone is lost. */}}
    {{- $affinity := lookup "apps/v1" "StatefulSet" .Release.Namespace "mds" | dig "spec" "template" "spec" "affinity" dict }}
    {{- if not (toJson $affinity.nodeAffinity | contains (quote .Values.zones.label)) }}
      {{- include "cairn.checkZones" . }}
    {{- end }}
  {{- end }}

  {{- range $role := list "mds" "osd" }}
    {{- $own := get $.Values $role }}
    {{- $mebibytes := include "cairn.mebibytes" $own.size }}
    {{- if lt (int $mebibytes) 4096 }}
      {{- fail (print $role ".size: leaves too little room beside the logs; give at least 4Gi") }}
    {{- end }}
    {{- if or (eq $own.storageClass $.Values.storageClass.name) (and $.Values.storageClass.default (not $own.storageClass)) }}
      {{- fail (print $role ".storageClass: Cairn cannot run on its own volumes; name a class of disks") }}
    {{- end }}
    {{- range list "advertise" "create" "data" "etcd" "group" "host" "key" "listen" "mds" "metrics_listen" "replicas" }}
      {{- if hasKey $own.settings . }}
        {{- fail (print $role ".settings." . ": the chart sets this itself; remove it") }}
      {{- end }}
    {{- end }}

    {{- with (lookup "apps/v1" "StatefulSet" $.Release.Namespace $role).spec }}
      {{- $claim := (first .volumeClaimTemplates).spec }}
      {{- $size := $claim.resources.requests.storage }}
      {{- $class := $claim.storageClassName | default "" }}
      {{- if or (ne (include "cairn.mebibytes" $size) $mebibytes) (ne $class $own.storageClass) }}
        {{- $growth := eq $role "osd" | ternary ", or see LARGER OSDS in cairn-kubernetes(7)" "" }}
        {{- fail (printf "%s: its volumes cannot change; keep size=%s and storageClass=%q%s" $role $size $class $growth) }}
      {{- end }}
      {{- if and (eq $role "mds") (gt (int $own.count) 1) (not .template.spec.initContainers) }}
        {{- fail "mds.count: a running server cannot become a group; uninstall, which keeps the data, and install again" }}
      {{- end }}
    {{- end }}

    {{- /* Claims outlast the release, so this also checks a second installation. */}}
    {{- $surplus := print "data-" $role "-" $own.count }}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $surplus }}
      {{- if eq $role "mds" }}
        {{- fail "mds.count: a group cannot shrink to one server; keep 3" }}
      {{- else if ne (int $own.count) (int $own.shrinkTo) }}
        {{- fail (cat "osd.count: leaves out the claim" $surplus "that may hold data; raise the count, or empty that OSD"
                      "as cairn-kubernetes(7) describes, and add" (print "--set osd.shrinkTo=" $own.count)) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- else if lookup "apps/v1" "StatefulSet" .Release.Namespace "osd" }}
  {{- fail "cluster.enabled: false would stop the running cluster; keep it true, or use helm uninstall" }}
{{- else if (.Values.encryption).secret }}
  {{- fail "encryption.secret: the chart encrypts only its own cluster; remove it, and see cairn-encryption(7)" }}
{{- end }}

{{- /* The checks that values.schema.json cannot make. `lookup` finds nothing under `helm template`. */}}

{{- if not .Values.image }}
  {{- fail "image: is not set; build packaging/kubernetes/Containerfile, push it, and add --set image=NAME:TAG" }}
{{- end }}

{{- /* In another directory, the driver would report the old volumes as deleted, and leave their data. */}}
{{- $controller := lookup "apps/v1" "Deployment" .Release.Namespace "controller" }}
{{- range dig "spec" "template" "spec" "containers" list $controller }}
  {{- if has "--controller" .args }}
    {{- $old := "kubernetes" }}
    {{- range .args }}
      {{- if hasPrefix "--directory=" . }}
        {{- $old = trimPrefix "--directory=" . }}
      {{- end }}
    {{- end }}
    {{- $new := $.Values.csi.directory | default "kubernetes" }}
    {{- if ne $old $new }}
      {{- fail (cat "csi.directory: the driver keeps its volumes in" (quote $old) "and would not find them in"
                    (printf "%q; keep csi.directory=%s." $new $old) "To change it anyway, read FIXED VALUES in"
                    "cairn-kubernetes(7), and first run `kubectl -n" $.Release.Namespace "delete deployment controller`") }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* Kubernetes refuses this too, but only after Helm has changed other objects. */}}
{{- $class := lookup "storage.k8s.io/v1" "StorageClass" "" .Values.storageClass.name }}
{{- if eq (get $class "provisioner") "csi.cairn" }}
  {{- range $field := list "reclaimPolicy" "parameters" }}
    {{- $old := get $class $field | default dict | toJson }}
    {{- if ne $old (get $.Values.storageClass $field | default dict | toJson) }}
      {{- fail (cat (print "storageClass." $field ":") "Kubernetes cannot change a storage class; keep" (print $old ".")
                    "To change it for new volumes, first run" (print "`kubectl delete storageclass " $class.metadata.name "`")) }}
    {{- end }}
  {{- end }}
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

{{- range include "cairn.gateways" . | fromJsonArray }}
  {{- include "cairn.checkGateway" (list $ .) }}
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
  {{- $sets := include "cairn.sets" . | fromJsonArray }}
  {{- $osds := include "cairn.pods" (list . "osd") | splitList "," | compact | len }}
  {{- if lt $osds (int .Values.cluster.copies) }}
    {{- fail (cat "osd.count: with osdSets, this gives fewer OSDs than cluster.copies, and each copy needs one; add OSDs, or"
                  "lower cluster.copies") }}
  {{- end }}
  {{- if not .Values.csi.mountPods }}
    {{- fail "csi.mountPods: only pods can resolve the names of a cluster inside Kubernetes; set it to true" }}
  {{- end }}

  {{- /* secrets.yaml would make new keys, which the running pods do not know. */}}
  {{- $servers := lookup "apps/v1" "StatefulSet" .Release.Namespace "mds" | dig "spec" "replicas" 0 | int }}
  {{- range $name, $usedFrom := dict "cairn" 1 "cairn-etcd" 2 }}
    {{- if and $.Values.cluster.createSecrets (ge $servers $usedFrom) (not (lookup "v1" "Secret" $.Release.Namespace $name)) }}
      {{- fail (cat "the Secret" $name "of the running cluster is missing; restore it as KEYS in cairn-kubernetes(7) describes") }}
    {{- end }}
  {{- end }}

  {{- include "cairn.checkEncryption" . }}

  {{- if (.Values.zones).enabled }}
    {{- $copies := int .Values.cluster.copies }}
    {{- if or (lt (int .Values.mds.count) 3) (lt $osds 3) (lt $copies 2) }}
      {{- fail "zones.enabled: a lost zone would stop this cluster; give at least 3 OSDs, and mds.count=3,cluster.copies=2" }}
    {{- end }}
    {{- /* Only for a new label: other upgrades must work while a zone is lost. */}}
    {{- $affinity := lookup "apps/v1" "StatefulSet" .Release.Namespace "mds" | dig "spec" "template" "spec" "affinity" dict }}
    {{- if not (toJson $affinity.nodeAffinity | contains (quote .Values.zones.label)) }}
      {{- include "cairn.checkZones" . }}
    {{- end }}
  {{- end }}

  {{- $names := list }}
  {{- range $sets }}
    {{- if has .object $names }}
      {{- fail (print .field ".name: two sets have this name; rename one") }}
    {{- end }}
    {{- $names = append $names .object }}
    {{- if .count }}
      {{- include "cairn.checkSet" (list $ .) }}
      {{- include "cairn.checkChange" (list $ .) }}
    {{- end }}
  {{- end }}
  {{- include "cairn.checkClaims" . }}
{{- else if lookup "apps/v1" "StatefulSet" .Release.Namespace "mds" }}
  {{- fail "cluster.enabled: false would stop the running cluster; keep it true, or use helm uninstall" }}
{{- else if (.Values.encryption).secret }}
  {{- fail "encryption.secret: the chart encrypts only its own cluster; remove it, and see cairn-encryption(7)" }}
{{- else if .Values.osdSets }}
  {{- fail "osdSets: the chart runs OSDs only for its own cluster; remove them, or set cluster.enabled=true" }}
{{- end }}

{{/* For (ROOT SET): refuses values with which the daemons of an entry of "cairn.sets" could not run. */}}
{{- define "cairn.checkSet" }}
  {{- $root := first . }}
  {{- $set := last . }}
  {{- if lt (include "cairn.mebibytes" $set.size | int) 4096 }}
    {{- fail (print $set.field ".size: leaves too little room beside the logs; give at least 4Gi") }}
  {{- end }}
  {{- if and $set.shrinkTo (ne (toString $set.shrinkTo) (toString $set.count)) }}
    {{- fail (print $set.field ".shrinkTo: differs from the count, and would confirm a later mistake; set it to 0") }}
  {{- end }}
  {{- if eq $set.volumeMode "Block" }}
    {{- /* The metadata takes 1/500 of the device; the rest is for the ballast and for compactions. */}}
    {{- $least := div (include "cairn.mebibytes" $set.size) (mul 500 1024) | add 2 }}
    {{- if lt (include "cairn.mebibytes" $set.directory.size | int64) (mul $least 1024) }}
      {{- fail (printf "%s.directory.size: cannot hold the metadata of %s; give at least %dGi" $set.field $set.size $least) }}
    {{- end }}
  {{- else }}
    {{- range keys (pick $set "directory" "deviceGroup") | sortAlpha }}
      {{- fail (print $set.field "." . ": is only for raw block volumes; remove it, or set volumeMode: Block") }}
    {{- end }}
  {{- end }}
  {{- range $set.claims }}
    {{- if or (eq .storageClass $root.Values.storageClass.name) (and $root.Values.storageClass.default (not .storageClass)) }}
      {{- fail (print .field ".storageClass: Cairn cannot run on its own volumes; name a class of disks") }}
    {{- end }}
  {{- end }}

  {{- range list "advertise" "create" "data" "etcd" "group" "host" "key" "listen" "mds" "metrics_listen" "replicas" }}
    {{- if hasKey $set.settings . }}
      {{- fail (print $set.field ".settings." . ": the chart sets this itself; remove it") }}
    {{- end }}
  {{- end }}
  {{- range $setting, $value := dict "class" "deviceClass" "device" "volumeMode: Block" }}
    {{- if and $set.name (hasKey $set.settings $setting) }}
      {{- fail (printf "%s.settings.%s: the chart sets this itself; use %s" $set.field $setting $value) }}
    {{- end }}
  {{- end }}
  {{- if and ($root.Values.zones).enabled (eq $set.role "osd") (hasKey $set.settings "rack") }}
    {{- fail (print $set.field ".settings.rack: with zones.enabled, the rack is the node's zone; remove it") }}
  {{- end }}
{{- end }}

{{/* For (ROOT SET): refuses changes that the running StatefulSet of an entry of "cairn.sets" cannot follow. */}}
{{- define "cairn.checkChange" }}
  {{- $namespace := (first .).Release.Namespace }}
  {{- $set := last . }}
  {{- with $old := (lookup "apps/v1" "StatefulSet" $namespace $set.object).spec }}
    {{- if ne (len $old.volumeClaimTemplates) (len $set.claims) }}
      {{- fail (print $set.field ".volumeMode: cannot change; add a new set, and remove this one") }}
    {{- end }}
    {{- range $i, $new := $set.claims }}
      {{- $claim := (index $old.volumeClaimTemplates $i).spec }}
      {{- $size := $claim.resources.requests.storage }}
      {{- $class := $claim.storageClassName | default "" }}
      {{- if or (ne (include "cairn.mebibytes" $size) (include "cairn.mebibytes" $new.size)) (ne $class $new.storageClass) }}
        {{- $growth := eq $set.role "osd" | ternary ", or see LARGER OSDS in cairn-kubernetes(7)" "" }}
        {{- fail (printf "%s: its volumes cannot change; keep size=%s and storageClass=%q%s" $new.field $size $class $growth) }}
      {{- end }}
    {{- end }}
    {{- if and (eq $set.role "mds") (gt (int $set.count) 1) (not $old.template.spec.initContainers) }}
      {{- fail "mds.count: a running server cannot become a group; uninstall, which keeps the data, and install again" }}
    {{- end }}

    {{- /* A local volume binds its pod to a node. Only for a lower limit: other upgrades must always work. */}}
    {{- $limit := first ($old.template.spec.topologySpreadConstraints | default list) | default dict | dig "maxSkew" 1 }}
    {{- if lt (int $set.perNode) (int $limit) }}
      {{- $onNode := dict }}
      {{- range until (int $set.count) }}
        {{- with lookup "v1" "Pod" $namespace (printf "%s-%d" $set.object .) | dig "spec" "nodeName" "" }}
          {{- $_ := get $onNode . | add1 | set $onNode . }}
          {{- if gt (get $onNode .) (int $set.perNode) }}
            {{- fail (cat (print $set.field ".perNode:") "the node" . "has more OSDs of this set, and not all could restart;"
                          "keep" $limit) }}
          {{- end }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* Refuses values that leave out a claim. Claims outlast the release, so this also checks a second installation. */}}
{{- define "cairn.checkClaims" }}
  {{- $sets := dict }}
  {{- range include "cairn.sets" . | fromJsonArray }}
    {{- $_ := set $sets .object . }}
  {{- end }}
  {{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
    {{- $claim := .metadata.name }}
    {{- if regexMatch "^(data|device)-(mds|osd|osd-[a-z].*)-[0-9]+$" $claim }}
      {{- $words := splitList "-" $claim }}
      {{- $object := rest $words | initial | join "-" }}
      {{- $set := get $sets $object }}
      {{- if not $set }}
        {{- fail (cat "osdSets: has no set" (trimPrefix "osd-" $object | printf "%s,") "but the claim" $claim "may hold data;"
                      "put the set back, and see MORE OR FEWER OSDS in cairn-kubernetes(7)") }}
      {{- end }}
      {{- if and (hasPrefix "device-" $claim) (ne $set.volumeMode "Block") }}
        {{- fail (cat (print $set.field ".volumeMode:") "the claim" $claim "is a raw block volume; set volumeMode: Block") }}
      {{- end }}
      {{- $count := int $set.count }}
      {{- $number := last $words | int }}
      {{- /* 0 is the default of osd.shrinkTo, so it confirms nothing. */}}
      {{- $confirmation := $count | default "zero" | toString }}
      {{- /* For mds and osd, a claim beyond a gap is left from an earlier, confirmed change. */}}
      {{- if or (eq $number $count) (and (gt $number $count) (or $set.name (not $count))) }}
        {{- if eq $set.role "mds" }}
          {{- fail "mds.count: a group cannot shrink to one server; keep 3" }}
        {{- else if ne (toString $set.shrinkTo) $confirmation }}
          {{- fail (cat (print $set.field ".count:") "leaves out the claim" $claim "that may hold data; raise the count, or empty"
                        "that OSD as cairn-kubernetes(7) describes, and set" (print $set.field ".shrinkTo=" $confirmation)) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

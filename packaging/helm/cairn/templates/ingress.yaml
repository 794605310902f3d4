{{- if ((.Values.s3).ingress).host }}
{{- $ingress := .Values.s3.ingress }}
{{- $hosts := list $ingress.host }}
{{- $domain := (.Values.s3.settings).s3_domain | default "" | toString | lower }}
{{- if not .Values.s3.enabled }}
  {{- fail "s3.ingress.host: there are no gateways; set s3.enabled=true, or remove the host" }}
{{- else if eq $domain $ingress.host }}
  {{- $hosts = print "*." $domain | append $hosts }}
{{- else if hasSuffix (print "." $domain) $ingress.host }}
  {{- fail "s3.ingress.host: lies below s3.settings.s3_domain, so it would name a bucket; give both the same name" }}
{{- end }}
{{- /* A reply's headers carry the object's metadata. A copy, or a cluster without a leader, can delay a reply. */}}
{{- $nginx := dict "backend-protocol" "HTTPS" "proxy-body-size" "0" "proxy-request-buffering" "off"
                   "proxy-buffering" "off" "proxy-buffer-size" "32k" "proxy-read-timeout" "600" "proxy-send-timeout" "600" }}
{{- $annotations := dict }}
{{- range $key, $value := $nginx }}
  {{- $_ := set $annotations (print "nginx.ingress.kubernetes.io/" $key) $value }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: s3
  namespace: {{ .Release.Namespace }}
  annotations:
    {{- $ingress.annotations | default dict | mergeOverwrite $annotations | toYaml | nindent 4 }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: {{ toJson $hosts }}
      {{- with $ingress.tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: s3, port: {name: https}}}}
    {{- end }}
{{- end }}

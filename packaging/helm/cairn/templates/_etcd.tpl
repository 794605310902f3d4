{{/* The member of etcd beside a metadata server. As a sidecar it stops last, so a leader can still hand over. */}}
{{- define "cairn.etcd" -}}
- name: etcd
  restartPolicy: Always
  command: [python3, /chart/pod.py, start-etcd]
  args:
    - --initial-cluster={{ include "cairn.each" (list . "mds" "POD=https://HOST:7703") }}
    - --advertise-client-urls=https://$(HOST):7702
    - --listen-client-urls=https://0.0.0.0:7702,http://127.0.0.1:2379 # the second is for the server of this pod
    - --listen-peer-urls=https://0.0.0.0:7703
    - --listen-metrics-urls=http://0.0.0.0:7704
    {{- range list "" "peer-" }}
    - --{{ . }}client-cert-auth
    - --{{ . }}trusted-ca-file=/etc/cairn/ca.crt
    - --{{ . }}cert-file=/etc/cairn/tls.crt
    - --{{ . }}key-file=/etc/cairn/tls.key
    {{- end }}
    # A peer connects from the address of its pod, but the certificate names its Service.
    - --experimental-peer-skip-client-san-verification
    - --auto-compaction-retention=1h
    - --pre-vote
  readinessProbe:
    httpGet: {path: /health, port: 7704}
    periodSeconds: 5
    timeoutSeconds: 3
  resources:
    requests: {cpu: 10m, memory: 64Mi}
  {{- include "cairn.container" . | nindent 2 }}
    - {name: ADDRESS, value: "https://$(HOST):7703"}
    - {name: DATA, value: /var/lib/cairn/etcd}
    - {name: ETCD_NAME, value: $(POD)}
    - {name: ETCDCTL_ENDPOINTS, value: {{ include "cairn.each" (list . "mds" "https://HOST:7702") | quote }}}
    - {name: ETCDCTL_CACERT, value: /etc/cairn/ca.crt}
    - {name: ETCDCTL_CERT, value: /etc/cairn/tls.crt}
    - {name: ETCDCTL_KEY, value: /etc/cairn/tls.key}
{{- end }}

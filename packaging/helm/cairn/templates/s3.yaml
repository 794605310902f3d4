{{- if (.Values.s3).enabled }}
{{- $s3 := include "cairn.s3" . | fromJson }}
{{- $servers := include "cairn.each" (list . "mds" "HOST:7700") }}
{{- $confined := eq $s3.role "confined" }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: cairn-gateway
  namespace: {{ .Release.Namespace }}
data:
  gateway.py: |
    {{- .Files.Get "gateway.py" | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: s3
  namespace: {{ .Release.Namespace }}
spec:
  replicas: {{ $s3.replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app: cairn-s3}
  template:
    metadata:
      labels: {app: cairn-s3}
      annotations: {kubectl.kubernetes.io/default-container: gateway}
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      {{- include "cairn.pullSecrets" . }}
      terminationGracePeriodSeconds: {{ add $s3.drainDelaySeconds $s3.drainSeconds 35 }} # 30 s are for the cluster
      nodeSelector: {{ merge (dict "kubernetes.io/os" "linux") $s3.nodeSelector | toJson }}
      tolerations: {{ toJson $s3.tolerations }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" (and (.Values.zones).enabled .Values.zones.label) | compact | uniq }}
        - topologyKey: {{ quote . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {app: cairn-s3}
        {{- end }}
      initContainers:
        - name: prepare # only this container gets the cluster's key
          command: [python3, /chart/gateway.py, prepare, {{ quote $s3.directory }}, {{ $s3.role }}, /etc/cairn, /run/s3]
          env:
            - {name: CAIRN_CLUSTER, value: {{ quote $servers }}}
            {{- if (.Values.encryption).secret }}
            - {name: ENCRYPTED, value: "true"}
            {{- end }}
          {{- include "cairn.unprivileged" . | nindent 10 }}
          resources: {{ toJson $s3.resources }}
          volumeMounts:
            - {name: chart, mountPath: /chart, readOnly: true}
            - {name: secrets, mountPath: /etc/cairn, readOnly: true}
            - {name: private, mountPath: /run/s3}
      containers:
        - name: gateway
          command: [cairn-gateway]
          args:
            - --set=gateway.mds={{ $servers }}
            - --set=gateway.drain_delay={{ int $s3.drainDelaySeconds }}s
            - --set=gateway.drain_time={{ int $s3.drainSeconds }}s
            - --set=gateway.key=/run/s3/key
            - --set=gateway.metrics_listen=0.0.0.0:7711
            - --set=gateway.s3_listen=0.0.0.0:7712
            - --set=gateway.s3_root=/{{ if not $confined }}{{ $s3.directory }}{{ end }}
            - --set=gateway.s3_keys=/run/s3/credentials
            - --set=gateway.s3_certificate=/tls/tls.crt
            - --set=gateway.s3_private_key=/tls/tls.key
            {{- if (.Values.encryption).secret }}
            - --set=gateway.s3_assume_encrypted=true
            {{- end }}
            {{- include "cairn.settings" (list "gateway" $s3.settings) }}
          ports:
            - {name: https, containerPort: 7712}
            - {name: metrics, containerPort: 7711}
          readinessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 6 # during a takeover of the metadata, clients must wait and not be refused
          {{- include "cairn.unprivileged" . | nindent 10 }}
          resources: {{ toJson $s3.resources }}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: private, mountPath: /run/s3}
      volumes:
        - name: chart
          configMap: {name: cairn-gateway}
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: cairn, items: [{key: key, path: key}]}
              - secret: {name: {{ quote $s3.keysSecret }}, items: [{key: credentials, path: credentials}]}
        - name: tls
          secret:
            secretName: {{ quote $s3.tlsSecret }}
            defaultMode: 0440
            items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
        - name: private
          emptyDir: {medium: Memory}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: s3
  namespace: {{ .Release.Namespace }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: cairn-s3}
---
apiVersion: v1
kind: Service
metadata:
  name: s3
  namespace: {{ .Release.Namespace }}
  annotations: {{ toJson $s3.serviceAnnotations }}
spec:
  type: {{ $s3.serviceType }}
  selector: {app: cairn-s3}
  ports:
    - {name: https, port: 443, targetPort: https}
{{- end }}

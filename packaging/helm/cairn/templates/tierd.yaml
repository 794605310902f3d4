{{- if .Values.cluster.enabled }}
# Carries out tiering, expiry and the migration of pools. It stores nothing, and may stop at any time.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: tierd
  namespace: {{ .Release.Namespace }}
spec:
  selector:
    matchLabels: {app: cairn-tierd}
  template:
    metadata:
      labels: {app: cairn-tierd}
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      {{- include "cairn.pullSecrets" . }}
      nodeSelector: {kubernetes.io/os: linux}
      containers:
        - name: tierd
          image: {{ .Values.image }}
          command: [cairn-tierd]
          args:
            - --set=tierd.mds={{ include "cairn.each" (list . "mds" "HOST:7700") }}
            - --set=tierd.key=/etc/cairn/key
            - --set=tierd.metrics_listen=0.0.0.0:7721
          ports:
            - {name: metrics, containerPort: 7721}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            requests: {cpu: 10m, memory: 128Mi}
          volumeMounts:
            - {name: key, mountPath: /etc/cairn, readOnly: true}
      volumes:
        - name: key
          secret: {secretName: {{ .Values.csi.adminSecret }}, defaultMode: 0440}
{{- end }}

{{- if (.Values.notify).secret }}
# Posts the cluster's alerts to a webhook. It stores nothing.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: notify
  namespace: {{ .Release.Namespace }}
spec:
  selector:
    matchLabels: {app: cairn-notify}
  template:
    metadata:
      labels: {app: cairn-notify}
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      {{- include "cairn.pullSecrets" . }}
      terminationGracePeriodSeconds: 1 # as process 1, the command ignores SIGTERM
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: # leave a failed node soon, to report it; the default is five minutes
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
      containers:
        - name: notify
          image: {{ .Values.image }}
          # The group can read the files of a Secret, and the command refuses such a file for a URL or a token.
          command: [sh, -ec, 'install -m 600 /etc/cairn/* /run/notify; exec cairn notify "$@"', sh]
          args:
            - --key=/run/notify/key
            - --webhook-file=/run/notify/url
            {{- range .Values.notify.options }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: CAIRN_CLUSTER, value: {{ include "cairn.each" (list . "mds" "HOST:7700") | quote }}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 10m, memory: 64Mi}
          volumeMounts:
            - {name: secret, mountPath: /etc/cairn, readOnly: true}
            - {name: private, mountPath: /run/notify}
      volumes:
        - name: secret
          secret: {secretName: {{ quote .Values.notify.secret }}, defaultMode: 0440}
        - name: private
          emptyDir: {medium: Memory}
{{- end }}

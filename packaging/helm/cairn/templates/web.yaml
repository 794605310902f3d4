{{- if (.Values.web).secret }}
# Shows the cluster in a browser. It stores nothing.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: {{ .Release.Namespace }}
spec:
  selector:
    matchLabels: {app: cairn-web}
  template:
    metadata:
      labels: {app: cairn-web}
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      {{- include "cairn.pullSecrets" . }}
      nodeSelector: {kubernetes.io/os: linux}
      containers:
        - name: web
          # The group can read the files of a Secret, and the command refuses such a file for a token.
          command: [sh, -ec, 'install -m 600 /etc/cairn/token /run/web; exec cairn web "$@"', sh]
          args:
            - --listen=0.0.0.0:7780
            - --key=/etc/cairn/key
            - --token=/run/web/token
            - --certificate=/etc/cairn/tls.crt
            - --private-key=/etc/cairn/tls.key
          env:
            - {name: CAIRN_CLUSTER, value: {{ include "cairn.each" (list . "mds" "HOST:7700") | quote }}}
          ports:
            - {name: https, containerPort: 7780}
          readinessProbe: # not /health: the page must stay reachable while the cluster is down
            httpGet: {path: /, port: https, scheme: HTTPS}
            timeoutSeconds: 3
          {{- include "cairn.unprivileged" . | nindent 10 }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
          volumeMounts:
            - {name: secrets, mountPath: /etc/cairn, readOnly: true}
            - {name: private, mountPath: /run/web}
      volumes:
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ quote .Values.web.secret }}
                  items: [{key: key, path: key}, {key: token, path: token}]
              - secret:
                  name: {{ .Values.web.tlsSecret | default "cairn-web-tls" | quote }}
                  items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
        - name: private
          emptyDir: {medium: Memory}
---
apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: {{ .Release.Namespace }}
spec:
  selector: {app: cairn-web}
  ports:
    - {name: https, port: 443, targetPort: https}
{{- end }}

{{- if .Values.csi.mountPods }}
{{- $inside := .Values.cluster.enabled }}
{{- $secret := .Values.csi.mountSecret | default ($inside | ternary "cairn" "cairn-mount") }}
{{- $options := prepend .Values.csi.mountOptions "" | join "," }}
{{- $image := .Values.csi.mountImage | default .Values.image }}
{{- $near := and (.Values.zones).enabled (not (contains ",read_near=" $options)) }}
{{- if $near }}{{ $options = print $options "$(sed s/^/,read_near=rack:/ /zone/name)" }}{{ end }}
{{- $port := and (.Values.monitoring).enabled .Values.monitoring.mountPort }}
{{- if $port }}{{ $options = print $options ",metrics_listen=0.0.0.0:" $port }}{{ end }}
# Mounts Cairn on nodes that cannot install cairn-client. All volumes of a node depend on this pod.
# So it has no probe and no memory limit, and an upgrade does not replace it: drain the node, then delete the pod.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: mount
  namespace: {{ .Release.Namespace }}
spec:
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: cairn-csi-mount}
  template:
    metadata:
      labels: {app: cairn-csi-mount}
    spec:
      {{- include "cairn.pullSecrets" . }}
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      nodeSelector: {kubernetes.io/os: linux}
      tolerations:
        - operator: Exists
      {{- include "cairn.dnsPolicy" . }}
      hostNetwork: true
      hostPID: true # the mount looks up the groups and names of its callers
      terminationGracePeriodSeconds: 120 # to store buffered data
      {{- if $near }}{{ include "cairn.findZone" (list . $image "optional" "zone" "name") | nindent 6 }}{{ end }}
      containers:
        - name: mount
          image: {{ $image }}
          command:
            - sh
            - -ec
            - |
              root=/mnt/cairn-csi/root
              if LC_ALL=C stat -f $root 2>&1 | grep -q 'not connected'; then umount -c -l $root; fi
              mkdir -p $root
              exec cairn mount --foreground -o bg,nomksnap,nosuid,nodev,key=/etc/cairn/key{{ $options }} "$SERVERS" $root
          env:
            - name: SERVERS
              valueFrom:
                {{ $inside | ternary "configMap" "secret" }}KeyRef: {name: {{ $inside | ternary "cairn" $secret }}, key: servers}
          {{- if $port }}{{ print "ports: [{name: metrics, containerPort: " $port "}]" | nindent 10 }}{{ end }}
          securityContext: {privileged: true}
          resources:
            requests: {cpu: 100m, memory: 512Mi}
          volumeMounts:
            - {name: cairn, mountPath: /mnt/cairn-csi, mountPropagation: Bidirectional}
            - {name: key, mountPath: /etc/cairn, readOnly: true}
            {{- if $near }}{{ "- {name: zone, mountPath: /zone, readOnly: true}" | nindent 12 }}{{ end }}
      volumes:
        {{- if $near }}
        {{- "- {name: zone, emptyDir: {}}" | nindent 8 }}
        {{- include "cairn.findZoneVolume" . | nindent 8 }}
        {{- end }}
        - name: cairn
          hostPath: {path: /mnt/cairn-csi, type: DirectoryOrCreate}
        - name: key
          secret: {secretName: {{ $secret }}, defaultMode: 0400}
{{- end }}

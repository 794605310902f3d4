# Makes and removes volumes and snapshots. Running pods do not depend on it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
  namespace: cairn-csi
spec:
  replicas: 1
  selector:
    matchLabels: {app: cairn-csi-controller}
  template:
    metadata:
      labels: {app: cairn-csi-controller}
    spec:
      serviceAccountName: controller
      priorityClassName: system-cluster-critical
      nodeSelector: {kubernetes.io/os: linux}
      hostNetwork: true # cairn(1) uses the addresses of the node's mount
      securityContext: {runAsUser: 0}
      containers:
        - name: driver
          image: cairn-csi
          args: [--controller, --socket=/csi/csi.sock, --mount=/mnt/cairn-csi/root, --key=/etc/cairn/key]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL], add: [DAC_OVERRIDE, FOWNER, IPC_LOCK]}
            seccompProfile: {type: RuntimeDefault}
          resources:
            requests: {cpu: 10m, memory: 128Mi}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: cairn, mountPath: /mnt/cairn-csi, mountPropagation: HostToContainer}
            - {name: key, mountPath: /etc/cairn, readOnly: true}
        - name: provisioner
          image: registry.k8s.io/sig-storage/csi-provisioner:v5.3.0
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=2m, --worker-threads=16]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: resizer
          image: registry.k8s.io/sig-storage/csi-resizer:v1.14.0
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=2m, --handle-volume-inuse-error=false]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: snapshotter
          image: registry.k8s.io/sig-storage/csi-snapshotter:v8.3.0
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=2m]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
      volumes:
        - name: socket
          emptyDir: {}
        - name: cairn # the directory above the mount, so that a new mount appears in the container
          hostPath: {path: /mnt/cairn-csi, type: DirectoryOrCreate}
        - name: key
          secret: {secretName: cairn, defaultMode: 0400}

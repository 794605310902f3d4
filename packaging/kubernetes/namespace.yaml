apiVersion: v1
kind: Namespace
metadata:
  name: cairn-csi
  labels:
    pod-security.kubernetes.io/enforce: privileged

apiVersion: v2
name: cairn
description: A Cairn cluster and its storage driver; see cairn-kubernetes(7)
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.29.0-0" # etcd runs as a sidecar container

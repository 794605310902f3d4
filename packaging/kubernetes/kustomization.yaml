# Installs cairn-csi(8): name your image below, then run `kubectl apply -k` on this directory.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
images:
  - name: cairn-csi
    newName: registry.example.org/cairn-csi
    newTag: 0.1.0
resources:
  - namespace.yaml
  - driver.yaml
  - rbac.yaml
  - controller.yaml
  - node.yaml
  # - mount.yaml          # if the nodes cannot mount Cairn themselves
  # - snapshot-class.yaml # if Kubernetes has the snapshot controller and its resource definitions

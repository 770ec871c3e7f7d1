# One member's silo, reachable inside the Kubernetes cluster as pbft.NAMESPACE.svc:7000.
# It needs the secret that ../update-secret makes, and waits for ../move-journal.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs:
      app.kubernetes.io/name: pbft
    includeSelectors: true
resources:
  - service.yaml
  - statefulset.yaml

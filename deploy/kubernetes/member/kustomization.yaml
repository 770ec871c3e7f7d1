# One organisation's silo in production. The other members run theirs elsewhere.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
  - disruption-budget.yaml
  - load-balancer.yaml
images:
  # Put your registry and version here.
  - name: orleanspbft
    newName: registry.example/orleanspbft
    newTag: 2.0.0

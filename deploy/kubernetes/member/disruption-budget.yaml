# Kubernetes cannot see whether the other members are up, so it may not evict a working silo.
# To drain its node, ask `pbft status` whether it is safe to stop, and delete the pod.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pbft
  labels:
    app.kubernetes.io/name: pbft
spec:
  maxUnavailable: 0
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: pbft

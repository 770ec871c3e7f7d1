apiVersion: v1
kind: Service
metadata:
  name: pbft
spec:
  clusterIP: None
  # A silo is ready only after it has reached a quorum, so peers must find it before that.
  publishNotReadyAddresses: true
  ports:
    - { name: links, port: 7000, targetPort: links }
    - { name: monitoring, port: 9464, targetPort: monitoring }

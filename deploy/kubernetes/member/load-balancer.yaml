# The member's address leads here. It forwards TCP, because the silo's own TLS proves who is at each end.
apiVersion: v1
kind: Service
metadata:
  name: pbft-public
  labels:
    app.kubernetes.io/name: pbft
spec:
  type: LoadBalancer
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: pbft
  # A silo is ready only after it has reached a quorum, so peers must find it before that.
  publishNotReadyAddresses: true
  # Keeps the callers' addresses, by which the silo shares out its connections.
  externalTrafficPolicy: Local
  ports:
    # `port` is that of the member's address. The pod listens at 7000 in any case.
    - { name: links, port: 7000, targetPort: links }

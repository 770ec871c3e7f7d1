apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: pbft
spec:
  serviceName: pbft
  # Never more. A second pod would have the same identity, and take the vote from the first.
  replicas: 1
  # Nothing may wait until the pod is ready, because that depends on the other members.
  podManagementPolicy: Parallel
  # Members restart one at a time, and switch to a new program together. So the operator chooses the moment.
  updateStrategy:
    type: OnDelete
  template:
    metadata:
      annotations:
        kubectl.kubernetes.io/default-container: silo
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Above the silo's shutdown time-out of 20 s.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1654
        runAsGroup: 1654
        fsGroup: 1654
        # Otherwise each start would open the journal and its voting key to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        # The silo refuses to start on an empty volume, so this keeps the pod running until move-journal has filled it.
        - name: wait-for-journal
          image: orleanspbft:dev
          workingDir: /var/lib/pbft
          command:
            - sh
            - -c
            - |
              [ -d journal ] && exit
              echo "The volume has no journal. Run deploy/kubernetes/move-journal."
              trap 'exit 1' TERM
              until [ -d journal ]; do sleep 1; done
              sleep 1 # lets move-journal end before this container does
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            requests: { cpu: 10m, memory: 64Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/pbft }
      containers:
        - name: silo
          image: orleanspbft:dev
          args: [--config, /etc/pbft]
          ports:
            - { name: links, containerPort: 7000 }
            - { name: monitoring, containerPort: 9464 }
          # Allows an hour for reading the journal.
          startupProbe:
            httpGet: { path: /health/live, port: monitoring }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          # It does not depend on the other members. A restart would not bring a quorum back.
          livenessProbe:
            httpGet: { path: /health/live, port: monitoring }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health/ready, port: monitoring }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # `kubectl describe` then shows why a configuration was refused.
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          # No limit on the processor: a throttled primary slows all members.
          resources:
            # The memory budget (docs/guides/storage.md). With a lower request, a client's load could get the pod evicted.
            requests: { cpu: 250m, memory: 5Gi }
            limits: { memory: 5Gi }
          volumeMounts:
            - { name: config, mountPath: /etc/pbft, readOnly: true }
            - { name: data, mountPath: /var/lib/pbft }
      volumes:
        - name: config
          secret:
            secretName: pbft
            defaultMode: 288 # 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 30Gi # for the default MaxStateMiB

# Three members on three nodes. ../deploying.md explains how to create the secrets fenbu-users and fenbu-tls.

# Gives each member a name, such as fenbu-0.fenbu-members, that follows its pod to a new IP address.
apiVersion: v1
kind: Service
metadata:
  name: fenbu-members
spec:
  clusterIP: None
  # A member is ready only after it has reached the others, so the names must resolve before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: fenbu
  ports:
    - name: fenbu
      port: 7430
      targetPort: fenbu
---
# The one address for clients. It leads to the members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: fenbu
spec:
  selector:
    app.kubernetes.io/name: fenbu
  ports:
    - name: fenbu
      port: 7430
      targetPort: fenbu
---
# A drain of nodes evicts a member only while the other two are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: fenbu
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: fenbu
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: fenbu
spec:
  serviceName: fenbu-members
  replicas: 3
  # The default starts a pod only when the previous one is ready, which the first one never becomes alone.
  # Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: fenbu
  template:
    metadata:
      labels:
        app.kubernetes.io/name: fenbu
    spec:
      automountServiceAccountToken: false
      # After SIGTERM a member transfers its leadership, and gives its connections 5 s to finish.
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: fenbu
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        # The volume and the secrets belong to root. This group gives the server access to them.
        fsGroup: 1000
        # The default opens every file of the data directory to the group at each start.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: fenbu
          # Replace this with the name under which you have pushed the image of the Dockerfile.
          image: registry.example.com/fenbu:VERSION
          command: [fenbu, server]
          env:
            # A variable can refer only to those above it.
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: FENBU_SERVER_ADDRESS
              value: $(POD_NAME).fenbu-members:7430
            - name: FENBU_SERVER_CLUSTER
              value: fenbu-0.fenbu-members:7430,fenbu-1.fenbu-members:7430,fenbu-2.fenbu-members:7430
            # With IPv6 pod addresses, set both hosts to "::".
            - name: FENBU_SERVER_HOST
              value: 0.0.0.0
            - name: FENBU_SERVER_MONITORING_HOST
              value: 0.0.0.0
            - name: FENBU_SERVER_MONITORING
              value: "9430"
            # A subdirectory, which the server creates with mode 0700. The volume's root is open to the group.
            - name: FENBU_SERVER_DATA
              value: /var/lib/fenbu/data
            - name: FENBU_SERVER_USERS
              value: /run/secrets/users/users.json
            - name: FENBU_SERVER_TLS_CERT
              value: /run/secrets/tls/tls.crt
            - name: FENBU_SERVER_TLS_KEY
              value: /run/secrets/tls/tls.key
            - name: FENBU_SERVER_TLS_OPTIONAL_CA
              value: /run/secrets/tls/ca.crt
            - name: FENBU_SERVER_LOG_FORMAT
              value: json
            # Change these three together with the memory limit, as ../sizing.md describes.
            - name: FENBU_SERVER_MAX_TREE_BYTES
              value: 256Mi
            - name: FENBU_SERVER_MAX_DATA_BYTES
              value: 256Mi
            - name: NODE_OPTIONS
              value: --max-old-space-size=1024
          ports:
            - name: fenbu
              containerPort: 7430
            - name: monitoring
              containerPort: 9430
          # /healthz does not depend on the other members, so Kubernetes restarts no member that waits for them.
          startupProbe:
            httpGet: { path: /healthz, port: monitoring }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /healthz, port: monitoring }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # No member is ready during an election, so a single failure must not remove one from the Service.
          readinessProbe:
            httpGet: { path: /readyz, port: monitoring }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # There is no CPU limit, because a throttled member misses heartbeats.
          resources:
            requests: { cpu: "1", memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          # Do not use subPath: Kubernetes does not update a secret that is mounted with it.
          volumeMounts:
            - { name: data, mountPath: /var/lib/fenbu }
            - { name: users, mountPath: /run/secrets/users, readOnly: true }
            - { name: tls, mountPath: /run/secrets/tls, readOnly: true }
      volumes:
        - name: users
          secret: { secretName: fenbu-users, defaultMode: 0440 }
        - name: tls
          secret: { secretName: fenbu-tls, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }

# An application with Ringmain as a sidecar. The application connects to 127.0.0.1:6380,
# as to a single Redis. Ringmain is an init container with restartPolicy Always (Kubernetes
# 1.29 or later), so it starts before the application and stops after it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: application
  labels:
    app.kubernetes.io/name: application
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: application
  template:
    metadata:
      labels:
        app.kubernetes.io/name: application
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9381"
        prometheus.io/path: /metrics
    spec:
      automountServiceAccountToken: false
      # More than the time in which the application stops, plus drain.delay and drain.timeout.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: ringmain
          image: localhost/ringmain:latest
          imagePullPolicy: IfNotPresent
          restartPolicy: Always
          args: [serve, --config, /etc/ringmain/config.yaml]
          env:
            - name: REDIS_A
              value: redis-a:6379
            - name: REDIS_B
              value: redis-b:6379
            - name: REDIS_C
              value: redis-c:6379
          ports:
            - name: probes
              containerPort: 9381
          # The application starts after this probe has succeeded, which needs no Redis server.
          startupProbe:
            httpGet:
              path: "/readyz?plan=optional"
              port: probes
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 30
          # This probe fails if an event loop is blocked, but not if a Redis server is down.
          livenessProbe:
            httpGet:
              path: /livez
              port: probes
            periodSeconds: 10
            timeoutSeconds: 2
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: "/readyz?plan=optional"
              port: probes
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1
          resources:
            requests:
              cpu: 100m
              memory: 64Mi
            limits:
              cpu: "1"
              memory: 256Mi
          securityContext:
            runAsUser: 65532
            runAsGroup: 65532
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: config
              mountPath: /etc/ringmain
              readOnly: true
            - name: redis-password
              mountPath: /run/secrets/ringmain
              readOnly: true
      containers:
        # Replace this example, which increments a counter, with your application.
        - name: application
          image: docker.io/library/redis:7.2-alpine
          command: [redis-cli, -h, 127.0.0.1, -p, "6380", -r, "-1", -i, "1", INCR, requests]
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              cpu: 100m
              memory: 64Mi
          securityContext:
            runAsUser: 999
            runAsGroup: 999
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
      volumes:
        - name: config
          configMap:
            name: ringmain
        - name: redis-password
          secret:
            secretName: ringmain-redis

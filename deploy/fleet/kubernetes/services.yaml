# Applications without a sidecar connect to ringmain:6380, with the client-password of the Secret ringmain-members.
apiVersion: v1
kind: Service
metadata:
  name: ringmain
spec:
  selector:
    app.kubernetes.io/name: ringmain
  ports:
    - name: redis
      port: 6380
      targetPort: redis
---
# Gives each member a name, such as ringmain-0.ringmain-members.
apiVersion: v1
kind: Service
metadata:
  name: ringmain-members
spec:
  clusterIP: None
  # The members must reach each other even before they are ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: ringmain
  ports:
    - name: raft
      port: 7390
      targetPort: raft
---
# Only the members can connect to the port for Raft, which has no login. This needs a network
# plug-in that supports NetworkPolicy. If yours does not, set topology.raft.tls.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ringmain-members
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: ringmain
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: ringmain
      ports:
        - port: raft
    - ports:
        - port: redis
        - port: probes

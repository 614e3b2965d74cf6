{{- $role := ternary "member" "follower" (not (or .Values.followers.replicas .Values.followers.perNode)) -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "ringmain.metadata" (list . "" $role) | nindent 2 }}
spec:
  ipFamilyPolicy: PreferDualStack
  internalTrafficPolicy: {{ ternary "Local" "Cluster" .Values.followers.perNode }}
  selector:
    {{- include "ringmain.labels" (list . $role) | nindent 4 }}
  ports:
    - {name: redis, port: 6380, targetPort: redis}

{{- $role := ternary "member" "follower" (not (or .Values.followers.replicas .Values.followers.perNode)) -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "ringmain.metadata" (list . "" $role) | nindent 2 }}
  {{- $knowsDistribution := semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version }}
  {{- if and .Values.servers.zones (not $knowsDistribution) }}
  annotations:
    service.kubernetes.io/topology-mode: Auto
  {{- end }}
spec:
  {{- if and .Values.servers.zones $knowsDistribution }}
  trafficDistribution: PreferClose
  {{- end }}
  ipFamilyPolicy: PreferDualStack
  internalTrafficPolicy: {{ ternary "Local" "Cluster" .Values.followers.perNode }}
  selector:
    {{- include "ringmain.labels" (list . $role) | nindent 4 }}
  ports:
    - {name: redis, port: 6380, targetPort: redis}

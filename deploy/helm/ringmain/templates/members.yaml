{{- $name := include "ringmain.name" . -}}
{{- $member := list . "member" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ringmain.metadata" (list . "" "member") | nindent 2 }}
spec:
  replicas: 3
  serviceName: {{ $name }}-members
  # All members must start once before they can decide anything.
  podManagementPolicy: Parallel
  # A later release with the same name must not find this plan.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete, whenScaled: Retain}
  selector:
    matchLabels:
      {{- include "ringmain.labels" $member | nindent 6 }}
  template:
    metadata:
      {{- include "ringmain.proxyMetadata" $member | nindent 6 }}
    spec:
      {{- include "ringmain.pod" (list . .Values.members "member" 65532) | nindent 6 }}
      {{- include "ringmain.spread" $member | nindent 6 }}
      # More than drain.delay and drain.timeout.
      terminationGracePeriodSeconds: 75
      {{- with .Values.members.extraInitContainers }}
      initContainers:
        {{- include "ringmain.extraContainers" (list $ . 65532) }}
      {{- end }}
      containers:
        {{- include "ringmain.container" $member | nindent 8 }}
            - {name: data, mountPath: /data}
        {{- include "ringmain.extraContainers" (list . .Values.members.extraContainers 65532) }}
      volumes:
        {{- include "ringmain.volumes" $member | nindent 8 }}
        {{- include "ringmain.extra" (list .Values.members.extraVolumes 8) }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.members.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: 1Gi}
---
{{ include "ringmain.budget" (list . "-members" "member") }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "ringmain.metadata" (list . "-members" "member") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "ringmain.labels" $member | nindent 4 }}
  ports:
    - {name: raft, port: 7390, targetPort: raft}
---
# Raft has no login, so only members may connect to its port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "ringmain.metadata" (list . "-members" "member") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "ringmain.labels" $member | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "ringmain.labels" $member | nindent 14 }}
      ports: [{port: raft}]
    - ports:
        - {port: redis}
        - {port: probes}
        {{- range .Values.members.extraContainers }}
        {{- range .ports }}
        - {port: {{ int .containerPort }}, protocol: {{ .protocol | default "TCP" | quote }}}
        {{- end }}
        {{- end }}

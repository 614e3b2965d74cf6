{{- if not .Values.existingServers.urls -}}
{{- $values := .Values.servers -}}
{{- $server := list . "server" -}}
{{- $limit := include "ringmain.serverLimit" . -}}
{{- $limitBytes := include "ringmain.bytes" $limit | float64 -}}
{{- if and $limitBytes (ge (include "ringmain.bytes" $values.maxmemory | float64) $limitBytes) -}}
{{- fail (printf "servers.maxmemory (%s) is not below the memory limit (%v), so a full server would be killed: raise servers.resources.limits.memory to %s" $values.maxmemory $limit (ternary "1.5 times maxmemory" (include "ringmain.durableMemory" .) (empty (include "ringmain.durable" .)))) -}}
{{- end -}}
{{- if has "--maxmemory" $values.args -}}
{{- fail "servers.args has --maxmemory, which is not checked against the memory limit: set servers.maxmemory instead" -}}
{{- end -}}
{{- if not (include "ringmain.durable" .) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ringmain.metadata" (list . "-redis" "server") | nindent 2 }}
spec:
  # No replicas: only the scaler sets them. Otherwise, an upgrade or a rollback would stop servers that still have keys.
  serviceName: {{ include "ringmain.name" . }}-redis
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "ringmain.labels" $server | nindent 6 }}
  template:
    metadata:
      {{- include "ringmain.podMetadata" (list . $values "server" dict dict) | nindent 6 }}
    spec:
      {{- include "ringmain.pod" (list . $values "server" 999) | nindent 6 }}
      {{- include "ringmain.spread" $server | nindent 6 }}
      initContainers:
        {{- include "ringmain.awaitDNS" . | nindent 8 }}
        {{- include "ringmain.extraContainers" (list . $values.extraInitContainers 999) }}
      containers:
        - name: redis
          {{- include "ringmain.server" (list . (concat (include "ringmain.lazyFreeing" . | fromJsonArray) (list "--maxmemory-policy" "allkeys-lru"))) | nindent 10 }}
          # No liveness probe: a restart would cost a busy server its keys.
          # The delay paces updates: a restarted server must be in DNS and in use again before the next one restarts. Ringmain does not
          # wait for it. With Parallel, older versions of Kubernetes ignore minReadySeconds (kubernetes#119234).
          readinessProbe: {tcpSocket: {port: redis}, initialDelaySeconds: 10, periodSeconds: 2}
          resources: {{ include "ringmain.serverResources" . }}
          {{- include "ringmain.stopCache" . | nindent 10 }}
          volumeMounts:
            - {name: password, mountPath: /run/secrets/ringmain, readOnly: true}
            {{- include "ringmain.extra" (list $values.extraVolumeMounts 12) }}
        {{- include "ringmain.extraContainers" (list . $values.extraContainers 999) }}
      volumes:
        {{- include "ringmain.passwordVolume" . | nindent 8 }}
        {{- include "ringmain.extra" (list $values.extraVolumes 8) }}
{{- end }}
---
{{ include "ringmain.budget" (list . "-redis" "server") }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "ringmain.metadata" (list . "-redis" "server") | nindent 2 }}
spec:
  clusterIP: None
  # Ringmain has its own health checks.
  publishNotReadyAddresses: true
  selector:
    {{- include "ringmain.labels" $server | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
{{- end }}

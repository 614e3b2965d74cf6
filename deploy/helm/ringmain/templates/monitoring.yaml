{{- $values := .Values.monitoring -}}
{{- $metadata := include "ringmain.metadata" (list . "" "monitoring") | fromYaml -}}
{{- $_ := merge $metadata.labels $values.labels -}}
{{- if $values.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{ toJson $metadata }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: ringmain
      app.kubernetes.io/instance: {{ quote .Release.Name }}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [member, follower]}
  podMetricsEndpoints:
    - port: probes
      relabelings:
        # The alerts expect this job.
        - {action: replace, targetLabel: job, replacement: ringmain}
{{- end }}
{{- if $values.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ toJson $metadata }}
spec:
  {{- .Files.Get "files/alerts.yaml" | nindent 2 }}
{{- end }}
{{- if $values.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringmain.metadata" (list . "-dashboard" "monitoring") | nindent 2 }}
    grafana_dashboard: "1"
data:
  ringmain.json: {{ .Files.Get "files/dashboard.json" | toJson }}
{{- end }}

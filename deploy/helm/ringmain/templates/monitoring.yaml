{{- $values := .Values.monitoring -}}
{{- $metadata := include "ringmain.metadata" (list . "" "monitoring") | fromYaml -}}
{{- $_ := set $metadata "labels" (merge (include "ringmain.labels" (list . "monitoring") | fromYaml) $values.labels $metadata.labels) -}}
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
        # The alerts expect these labels. The Operator adds namespace.
        - {action: replace, targetLabel: job, replacement: ringmain}
        - {action: replace, targetLabel: release, replacement: {{ quote .Release.Name }}}
{{- end }}
{{- if $values.alerts }}
{{- /* Each metric is limited to this release. Series without these labels come from the user's own scraping, such as of sidecars. */}}
{{- $own := printf `namespace=~"%s|", release=~"%s|"` .Release.Namespace .Release.Name }}
{{- $alerts := .Files.Get "files/alerts.yaml" | fromYaml }}
{{- range (first $alerts.groups).rules }}
{{- $expr := regexReplaceAll `\b(up|ringmain_\w+)\b` .expr (printf "${1}{%s}" $own) }}
{{- $_ := set . "expr" (replace "}{" ", " $expr) }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ toJson $metadata }}
spec:
  {{- toYaml $alerts | nindent 2 }}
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

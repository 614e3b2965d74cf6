{{- $values := .Values.followers -}}
{{- $follower := list . "follower" -}}
{{- if or $values.replicas $values.perNode -}}
apiVersion: apps/v1
kind: {{ ternary "DaemonSet" "Deployment" $values.perNode }}
metadata:
  {{- include "ringmain.metadata" (list . "-followers" "follower") | nindent 2 }}
spec:
  {{- if $values.perNode }}
  # The clients of a node have no other proxy, so the new one starts before the old one stops.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  {{- else }}
  replicas: {{ int $values.replicas }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "ringmain.labels" $follower | nindent 6 }}
  template:
    metadata:
      {{- include "ringmain.podMetadata" $follower | nindent 6 }}
    spec:
      {{- include "ringmain.pod" (list . $values "follower" 65532) | nindent 6 }}
      {{- if not $values.perNode }}
      {{- include "ringmain.spread" $follower | nindent 6 }}
      {{- end }}
      terminationGracePeriodSeconds: 40
      containers:
        {{- include "ringmain.container" $follower | nindent 8 }}
      volumes:
        {{- include "ringmain.volumes" $follower | nindent 8 }}
{{- if not $values.perNode }}
---
{{ include "ringmain.budget" (list . "-followers" "follower") }}
{{- end }}
{{- end }}

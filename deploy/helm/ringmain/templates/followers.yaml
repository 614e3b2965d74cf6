{{- $follower := list . "follower" -}}
{{- if or .Values.followers.replicas .Values.followers.perNode -}}
{{- /* With servers.zones, each zone has a Deployment, so that its Pods know their zone on any version of Kubernetes. */ -}}
{{- $zones := ternary list .Values.servers.zones .Values.followers.perNode | default (list "") -}}
{{- range $i, $zone := $zones }}
{{- $values := deepCopy $.Values.followers }}
{{- $suffix := "-followers" }}
{{- $metadata := include "ringmain.proxyMetadata" $follower | fromYaml }}
{{- $selector := include "ringmain.labels" $follower | fromYaml }}
{{- if $zone }}
{{- $inZone := dict "topology.kubernetes.io/zone" $zone }}
{{- $suffix = print "-followers-" (index (list "a" "b") $i) }}
{{- $_ := set $values "nodeSelector" (merge dict $inZone ($values.nodeSelector | default dict)) }}
{{- $_ := set $values "replicas" (div (add $values.replicas 1) 2) }}
{{- $_ := set $selector "ringmain/copy" (index (list "a" "b") $i) }}
{{- $_ := merge $metadata.labels $selector $inZone }}
{{- end }}
---
apiVersion: apps/v1
kind: {{ ternary "DaemonSet" "Deployment" $values.perNode }}
metadata:
  {{- include "ringmain.metadata" (list $ $suffix "follower") | nindent 2 }}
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
      {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      {{- toYaml $metadata | nindent 6 }}
    spec:
      {{- include "ringmain.pod" (list $ $values "follower" 65532) | nindent 6 }}
      {{- if not $values.perNode }}
      {{- include "ringmain.spread" $follower | nindent 6 }}
      {{- end }}
      terminationGracePeriodSeconds: 40
      {{- with $values.extraInitContainers }}
      initContainers:
        {{- include "ringmain.extraContainers" (list $ . 65532) }}
      {{- end }}
      containers:
        {{- include "ringmain.container" $follower | nindent 8 }}
        {{- include "ringmain.extraContainers" (list $ $values.extraContainers 65532) }}
      volumes:
        {{- include "ringmain.volumes" $follower | nindent 8 }}
        {{- include "ringmain.extra" (list $values.extraVolumes 8) }}
{{- end }}
{{- if not .Values.followers.perNode }}
---
{{ include "ringmain.budget" (list . "-followers" "follower") }}
{{- end }}
{{- end }}

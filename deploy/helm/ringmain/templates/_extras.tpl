{{/*
What users add to Pods. VALUES is the section of a component. Each template is empty unless its value is set, so that an upgrade of the
chart restarts no Pod for it.
*/}}

{{/* Labels as YAML: (list PLACE LABELS). */}}
{{- define "ringmain.ownLabels" -}}
{{- $place := first . -}}
{{- with last . -}}
{{- range $key := list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" "ringmain/copy" -}}
{{- if hasKey (last $) $key -}}
{{- fail (printf "%s has %s, by which the chart finds its Pods: remove it" $place $key) -}}
{{- end -}}
{{- end -}}
{{- toYaml . -}}
{{- end -}}
{{- end -}}

{{/* The metadata of a Pod: (list $ VALUES COMPONENT LABELS ANNOTATIONS). Users' annotations replace the chart's. */}}
{{- define "ringmain.podMetadata" -}}
{{- $root := first . -}}
{{- $values := index . 1 -}}
{{- $labels := merge dict ($values.podLabels | default dict) ($root.Values.podLabels | default dict) -}}
{{- $labels = include "ringmain.ownLabels" (list "podLabels" $labels) | fromYaml -}}
labels:
  {{- merge (include "ringmain.labels" (list $root (index . 2)) | fromYaml) (index . 3) $labels | toYaml | nindent 2 }}
{{- with merge dict ($values.podAnnotations | default dict) ($root.Values.podAnnotations | default dict) (index . 4) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The items of a list such as extraVolumes, on new lines: (list ITEMS INDENTATION). */}}
{{- define "ringmain.extra" -}}
{{- with first . }}{{ toYaml . | nindent (last $) }}{{ end -}}
{{- end -}}

{{/*
The same for containers: (list $ ITEMS USER). One without a securityContext gets the Pod's user, because most images have root, which
these Pods refuse.
*/}}
{{- define "ringmain.extraContainers" -}}
{{- $restricted := include "ringmain.restricted" (list (first .) (last .)) | fromYaml -}}
{{- $_ := unset $restricted.securityContext "readOnlyRootFilesystem" -}}
{{- range index . 1 -}}
{{- list (ternary . (merge dict . $restricted) (hasKey . "securityContext")) | toYaml | nindent 8 -}}
{{- end -}}
{{- end -}}

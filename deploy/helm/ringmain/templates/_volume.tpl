{{/*
The sizes of a durable server's volume, as JSON. All are "" without volumes.

  initial   is in the claim template, which Kubernetes never lets change.
  size      is what the scaler enlarges the claims to.
  needed    is four times maxmemory: an append-only file grows to twice its size before a rewrite, which then adds a further copy.

A release that already runs with too small volumes keeps them until maxmemory rises, because its StorageClass may be unable to enlarge them.
*/}}
{{- define "ringmain.volume" -}}
{{- $volume := .Values.servers.volume | default dict -}}
{{- $sizes := dict "initial" "" "size" "" "needed" "" -}}
{{- if $volume.size -}}
{{- $name := include "ringmain.name" . -}}
{{- $memory := include "ringmain.bytes" .Values.servers.maxmemory | float64 -}}
{{- $needed := printf "%dGi" (divf (mulf $memory 4) 0x40000000 | ceil | int64) -}}
{{- $fixed := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "metadata" "annotations" "ringmain/fixed" "" -}}
{{- $initial := regexFind `servers\.volume\.size "\w+` $fixed | trimPrefix `servers.volume.size "` | default $volume.initialSize -}}
{{- $present := include "ringmain.claimSize" (list . (print "data-" $name "-redis-a-0") $initial) -}}
{{- $presentBytes := include "ringmain.bytes" ($present | default 0) | float64 -}}
{{- $ranWith := include "ringmain.runningMemory" . -}}
{{- $isRaised := gt $memory ($ranWith | default 0 | float64) -}}
{{- $size := $volume.size -}}
{{- if eq $size "auto" -}}
{{- $size = $present | default "2Gi" -}}
{{- if and $isRaised (gt (mulf $memory 4) (include "ringmain.bytes" $size | float64)) -}}
{{- $size = $needed -}}
{{- end -}}
{{- end -}}
{{- $bytes := include "ringmain.bytes" $size | float64 -}}
{{- if lt $bytes (include "ringmain.bytes" ($initial | default 0) | float64) -}}
{{- fail (printf "servers.volume.size is %s, but volumes cannot shrink: set it to %s or more, or to auto" $size $present) -}}
{{- end -}}
{{- if lt $bytes (minf $presentBytes (mulf $memory 4)) -}}{{/* The claims may have been enlarged by hand. */}}
{{- $size = $present -}}
{{- $bytes = $presentBytes -}}
{{- end -}}
{{- $runsSo := or (not $isRaised) (and $volume.initialSize (not $ranWith)) -}}
{{- if and (lt $bytes (mulf $memory 2)) (not $runsSo) -}}
{{- fail (printf "a volume of %s cannot hold the append-only file for servers.maxmemory %s during its rewrite: set servers.volume.size to %s, or to auto" $size .Values.servers.maxmemory $needed) -}}
{{- end -}}
{{- $sizes = dict "initial" ($initial | default $size) "size" $size "needed" (ternary $needed $size (lt $bytes (mulf $memory 4))) -}}
{{- end -}}
{{- toJson $sizes -}}
{{- end -}}

{{/*
The lower maxmemory of the first node's servers in bytes, or "" if they cannot be seen. Pods keep theirs until the claims have grown, so
they say more than their StatefulSets. One may have been replaced early, as by a drain.
*/}}
{{- define "ringmain.runningMemory" -}}
{{- $least := "" -}}
{{- range list "a" "b" -}}
{{- $set := print (include "ringmain.name" $) "-redis-" . -}}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (print $set "-0") | default (lookup "apps/v1" "StatefulSet" $.Release.Namespace $set | dig "spec" "template" dict) -}}
{{- range dig "spec" "containers" list $pod -}}
{{- if eq .name "redis" -}}
{{- $bytes := include "ringmain.bytes" (join " " .args | regexFind `--maxmemory \w+` | trimPrefix "--maxmemory " | default 0) -}}
{{- if or (not $least) (lt (float64 $bytes) (float64 $least)) }}{{ $least = $bytes }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $least -}}
{{- end -}}

{{/* The size of a claim if it exists and is larger than SIZE, or else SIZE, which may be empty: (list $ NAME SIZE). */}}
{{- define "ringmain.claimSize" -}}
{{- $size := last . | default "" -}}
{{- $live := lookup "v1" "PersistentVolumeClaim" (first .).Release.Namespace (index . 1) | dig "spec" "resources" "requests" "storage" 0 -}}
{{- ternary $live $size (gt (include "ringmain.bytes" $live | float64) (include "ringmain.bytes" ($size | default 0) | float64)) -}}
{{- end -}}

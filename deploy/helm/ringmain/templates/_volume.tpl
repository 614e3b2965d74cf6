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
{{- /* A Pod keeps its maxmemory until the claims have grown, so it says more than its StatefulSet. */ -}}
{{- $running := lookup "v1" "Pod" .Release.Namespace (print $name "-redis-a-0") | default (lookup "apps/v1" "StatefulSet" .Release.Namespace (print $name "-redis-a") | dig "spec" "template" dict) -}}
{{- $present := include "ringmain.claimSize" (list . (print "data-" $name "-redis-a-0") $initial) -}}
{{- $presentBytes := include "ringmain.bytes" ($present | default 0) | float64 -}}
{{- $ranWith := "" -}}
{{- range dig "spec" "containers" list $running -}}
{{- if eq .name "redis" }}{{ $ranWith = join " " .args | regexFind `--maxmemory \w+` | trimPrefix "--maxmemory " }}{{ end -}}
{{- end -}}
{{- $isRaised := gt $memory (include "ringmain.bytes" ($ranWith | default 0) | float64) -}}
{{- $size := $volume.size -}}
{{- if eq $size "auto" -}}
{{- $size = $present | default "2Gi" -}}
{{- if and $isRaised (gt (mulf $memory 4) (include "ringmain.bytes" $size | float64)) -}}
{{- $size = $needed -}}
{{- end -}}
{{- end -}}
{{- $bytes := include "ringmain.bytes" $size | float64 -}}
{{- if lt $bytes (include "ringmain.bytes" ($initial | default 0) | float64) -}}
{{- fail (printf "servers.volume.size is %s, but volumes cannot shrink: set it to %s or more, or to auto" $size $initial) -}}
{{- end -}}
{{- $runsSo := or (and (not $isRaised) (ge $bytes $presentBytes)) (and $volume.initialSize (not $running)) -}}
{{- if and (lt $bytes (mulf $memory 2)) (not $runsSo) -}}
{{- fail (printf "a volume of %s cannot hold the append-only file for servers.maxmemory %s during its rewrite: set servers.volume.size to %s, or to auto" $size .Values.servers.maxmemory $needed) -}}
{{- end -}}
{{- $sizes = dict "initial" ($initial | default $size) "size" $size "needed" (ternary $needed $size (lt $bytes (mulf $memory 4))) -}}
{{- end -}}
{{- toJson $sizes -}}
{{- end -}}

{{/* The size of a claim if it exists and is larger than SIZE, or else SIZE, which may be empty: (list $ NAME SIZE). */}}
{{- define "ringmain.claimSize" -}}
{{- $size := last . | default "" -}}
{{- $live := lookup "v1" "PersistentVolumeClaim" (first .).Release.Namespace (index . 1) | dig "spec" "resources" "requests" "storage" 0 -}}
{{- ternary $live $size (gt (include "ringmain.bytes" $live | float64) (include "ringmain.bytes" ($size | default 0) | float64)) -}}
{{- end -}}

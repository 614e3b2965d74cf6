{{/* Not empty if the chart's servers keep data. */}}
{{- define "ringmain.durable" -}}
{{- if eq .Values.setup "durable" }}true{{ end -}}
{{- end -}}

{{/* The writes that spare a replica a full copy after a short interruption: a sixteenth of maxmemory, as on generated machines. */}}
{{- define "ringmain.backlog" -}}
{{- printf "%dmb" (divf (include "ringmain.bytes" .Values.servers.maxmemory) 16 0x100000 | floor | int64 | max 1) -}}
{{- end -}}

{{/*
The memory that a durable server needs while a replica gets its full copy. Writes can duplicate each page that the server shares with
its fork, and the replica's buffer does not count against maxmemory. The further quarter is for the allocator and the process itself.
*/}}
{{- define "ringmain.durableMemory" -}}
{{- $data := include "ringmain.bytes" .Values.servers.maxmemory -}}
{{- $buffer := include "ringmain.bytes" .Values.servers.replicaBuffer -}}
{{- printf "%dMi" (divf (mulf (addf $data $data $buffer) 1.25) 0x100000 | ceil | int64) -}}
{{- end -}}

{{/* The memory of a cache's server: half as much again as maxmemory, for the allocator and the clients' buffers, and at least 384Mi. */}}
{{- define "ringmain.cacheMemory" -}}
{{- $needed := divf (mulf (include "ringmain.bytes" .Values.servers.maxmemory) 1.5) 0x100000 | ceil | int64 -}}
{{- printf "%dMi" (max 384 $needed) -}}
{{- end -}}

{{/* servers.resources as JSON, with an amount for each memory: auto. */}}
{{- define "ringmain.serverResources" -}}
{{- $resources := .Values.servers.resources -}}
{{- if $resources -}}
{{- $resources = deepCopy $resources -}}
{{- $requests := $resources.requests | default dict -}}
{{- $limits := $resources.limits | default dict -}}
{{- $auto := ternary (include "ringmain.cacheMemory" .) (include "ringmain.durableMemory" .) (empty (include "ringmain.durable" .)) -}}
{{- $autoBytes := include "ringmain.bytes" $auto | float64 -}}
{{- /* Kubernetes refuses a request above the limit, so auto gives way to the other amount. */ -}}
{{- if eq (toString $limits.memory) "auto" -}}
{{- $request := ternary $auto ($requests.memory | default 0) (eq (toString $requests.memory) "auto") -}}
{{- $_ := set $limits "memory" (ternary $request $auto (gt (include "ringmain.bytes" $request | float64) $autoBytes)) -}}
{{- end -}}
{{- if eq (toString $requests.memory) "auto" -}}
{{- $limit := $limits.memory | default $auto -}}
{{- $_ := set $requests "memory" (ternary $limit $auto (lt (include "ringmain.bytes" $limit | float64) $autoBytes)) -}}
{{- end -}}
{{- end -}}
{{- toJson $resources -}}
{{- end -}}

{{/* The memory limit of a server, or 0. */}}
{{- define "ringmain.serverLimit" -}}
{{- include "ringmain.serverResources" . | fromJson | default dict | dig "limits" "memory" 0 -}}
{{- end -}}

{{/* The arguments with which a server frees keys in the background. In the foreground, a large one can take longer than a failover. */}}
{{- define "ringmain.lazyFreeing" -}}
{{- $args := list -}}
{{- range list "lazyfree-lazy-eviction" "lazyfree-lazy-expire" "lazyfree-lazy-server-del" "lazyfree-lazy-user-del" "lazyfree-lazy-user-flush" "replica-lazy-flush" -}}
{{- $args = concat $args (list (print "--" .) "yes") -}}
{{- end -}}
{{- toJson $args -}}
{{- end -}}

{{/* What a server's container has in both set-ups: (list $ ARGUMENTS). */}}
{{- define "ringmain.server" -}}
{{- $own := last . -}}
{{- with first . -}}
{{- $values := .Values.servers -}}
image: {{ quote $values.image }}
{{- include "ringmain.restricted" (list . 999) | nindent 0 }}
command:
  - sh
  - -c
  # Like Ringmain, ignore line breaks at the end of the password.
  - |
    breaks=$(printf '\n\r')
    PASSWORD=${PASSWORD%"${PASSWORD##*[!$breaks]}"}
    exec "$0" --requirepass "${PASSWORD:?redis-password is empty}" "$@"
  - {{ $values.program }}
args: {{ concat (list "--save" "" "--maxmemory" $values.maxmemory) $own $values.args | toJson }}
env:
  - name: PASSWORD
    valueFrom:
      secretKeyRef: {name: {{ include "ringmain.secret" . | quote }}, key: redis-password}
  {{- include "ringmain.extra" (list $values.extraEnv 2) }}
ports:
  - {name: redis, containerPort: 6379}
{{- end -}}
{{- end -}}

{{- define "ringmain.smallResources" -}}
{requests: {cpu: 10m, memory: 32Mi}, limits: {cpu: 500m, memory: 128Mi}}
{{- end -}}

{{/* The init container that delays a server until each proxy knows its new address. */}}
{{- define "ringmain.awaitDNS" -}}
- name: await-dns
  image: {{ quote .Values.servers.image }}
  {{- include "ringmain.restricted" (list . 999) | nindent 2 }}
  command: [sh, -c, "trap exit TERM; sleep {{ int .Values.servers.startDelaySeconds }} & wait"]
  resources: {{ include "ringmain.smallResources" . }}
{{- end -}}

{{/* The volume with the servers' password. Unlike the variable PASSWORD, it follows the Secret. */}}
{{- define "ringmain.passwordVolume" -}}
- name: password
  projected:
    sources:
      - secret: {name: {{ include "ringmain.secret" . | quote }}, items: [{key: redis-password, path: redis-password}]}
{{- end -}}

{{/* The settings of the pool for the chart's durable servers, as YAML. */}}
{{- define "ringmain.durablePool" -}}
{{- $name := include "ringmain.name" . -}}
{{- $address := printf "%s-redis-%%s-%%d.%s-redis.%s.svc:6379" $name $name .Release.Namespace -}}
{{- $numbers := until (int .Values.servers.count) -}}
on_node_down: wait
hand_over: true
nodes:
  {{- range $numbers }}
  - {name: {{ $name }}-redis-{{ . }}, address: {{ printf $address "a" . | quote }}, replicas: [{{ printf $address "b" . | quote }}]}
  {{- end }}
{{- with .Values.servers.zones }}
reads: any
zones:
  {{- range $i, $copy := list "a" "b" }}
  - name: {{ index $.Values.servers.zones $i | quote }}
    servers:
      {{- range $numbers }}
      - {{ printf $address $copy . | quote }}
      {{- end }}
  {{- end }}
{{- end }}
{{- end -}}

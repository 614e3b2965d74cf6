{{/* Not empty if the release has a quorum. */}}
{{- define "ringmain.hasQuorum" -}}
{{- if (.Values.quorum | default dict).enabled }}true{{ end -}}
{{- end -}}

{{/* The section quorum as JSON. It repeats the defaults, which are missing after `helm upgrade --reuse-values` from 0.6.0. */}}
{{- define "ringmain.quorum" -}}
{{- $values := include "ringmain.quorumDefaults" . | fromYaml -}}
{{- range $key, $value := .Values.quorum -}}
{{- if and (kindIs "map" $value) (hasKey $values $key) -}}
{{- $value = mergeOverwrite (get $values $key) $value -}}
{{- end -}}
{{- $_ := set $values $key $value -}}
{{- end -}}
{{- toJson $values -}}
{{- end -}}

{{- define "ringmain.quorumDefaults" -}}
locks: [{keys: "lock:*", max_ttl: 2m}]
counters: [{keys: "counter:*"}]
count: 3
tlsSecret: ""
tlsStep: require
maxmemory: 128mb
resources: {requests: {cpu: 100m, memory: 320Mi}, limits: {cpu: "1", memory: 320Mi}}
volume: {size: 2Gi, storageClass: ""}
nodeSelector: {}
tolerations: []
{{- end -}}

{{/* The sections of a proxy's file for the quorum. */}}
{{- define "ringmain.quorumConfig" -}}
{{- $values := include "ringmain.quorum" . | fromJson -}}
{{- $set := print (include "ringmain.name" .) "-quorum" -}}
quorums:
  safe:
    nodes:
      {{- range until (int $values.count) }}
      - {{ $set }}-{{ . }}.{{ $set }}.{{ $.Release.Namespace }}.svc:6379
      {{- end }}
    node_timeout: 400ms
    auth: {username: ringmain, password_file: /run/secrets/ringmain/quorum-password}
    {{- if $values.tlsSecret }}
    tls: {ca_file: /run/secrets/ringmain/quorum-ca.crt{{ if ne $values.tlsStep "require" }}, optional: true{{ end }}}
    {{- end }}
{{- range $kind := list "locks" "counters" }}
{{- with get $values $kind }}
{{ $kind }}:
  {{- range . }}
  - {{ ternary . (merge (dict "quorum" "safe") .) (eq (lower (toString .mode)) "owner") | toYaml | indent 4 | trim }}
  {{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The setting databases as JSON, or nothing. Rerouting may empty a database, so a user's own servers get no further one unasked. */}}
{{- define "ringmain.databases" -}}
{{- if .Values.databases -}}
{{- toJson .Values.databases -}}
{{- else if and (include "ringmain.hasQuorum" .) (not (and .Values.existingServers.urls (include "ringmain.reroutes" .))) -}}
[0, 1]
{{- end -}}
{{- end -}}

{{/*
What follows the release's name in that of the proxies' ConfigMap. A quorum needs further mounts, and so does its TLS. So each has a
ConfigMap of its own, and Pods from before keep files with which they can start.
*/}}
{{- define "ringmain.configSuffix" -}}
{{- if include "ringmain.hasQuorum" . }}-quorum{{ if .Values.quorum.tlsSecret }}-tls{{ end }}{{ end -}}
{{- end -}}

{{/* Defines the shell function ask, which sends a command to the quorum's server in this Pod. */}}
{{- define "ringmain.askQuorumServer" -}}
ask() {
  REDISCLI_AUTH=$(tr -d '\r' </run/secrets/ringmain/admin-password) \
    {{ include "ringmain.serverProgram" . | replace "-server" "-cli" }} -s /run/ringmain/redis.sock "$@"
}
{{- end -}}

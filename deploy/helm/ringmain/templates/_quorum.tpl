{{/* Not empty if the release has a quorum. config.yaml also asks without the section. */}}
{{- define "ringmain.hasQuorum" -}}
{{- if (.Values.quorum | default dict).enabled }}true{{ end -}}
{{- end -}}

{{/* The sections of a proxy's file for the quorum. */}}
{{- define "ringmain.quorumConfig" -}}
{{- $values := .Values.quorum -}}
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
    {{ .Values.servers.program | replace "-server" "-cli" }} -s /run/ringmain/redis.sock "$@"
}
{{- end -}}

{{- $name := include "ringmain.name" . -}}
{{- $existing := .Values.existingServers -}}
{{- if and (not $existing.urls) (or $existing.username $existing.passwordSecret) -}}
{{- fail "existingServers has a login, but no servers: set existingServers.urls" -}}
{{- end -}}
{{- if and $existing.username (not $existing.passwordSecret) -}}
{{- fail "existingServers.username has no password: set existingServers.passwordSecret" -}}
{{- end -}}
{{- if and (not $existing.urls) (eq (toString .Values.pool.on_node_down) "fail") -}}
{{- fail "pool.on_node_down: fail is for data that must survive, but the servers of the chart evict keys and have no disk: set existingServers.urls, or remove the setting" -}}
{{- end -}}
{{- /* What an upgrade cannot change: Helm would delete servers with keys, or proxies would disagree about where the plan is. */ -}}
{{- $pool := (include "ringmain.config" (list . "follower") | fromYaml).pools.main -}}
{{- $fixed := printf "existingServers.urls %s, pool.on_node_down %s, pool.refuge_database %v" (ternary "empty" "set" (empty $existing.urls)) $pool.on_node_down ($pool.refuge_database | default 15) -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "metadata" "annotations" "ringmain/fixed" $fixed -}}
{{- if ne $fixed $installed -}}
{{- fail (printf "an upgrade cannot change these values: %s. Keep them, or install a second release" $installed) -}}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringmain.metadata" (list . "" "config") | nindent 2 }}
  annotations:
    ringmain/fixed: {{ quote $fixed }}
data:
  {{- range list "member" "follower" "sidecar" "sidecar-socket" }}
  {{ . }}.yaml: |
    {{- include "ringmain.config" (list $ .) | nindent 4 }}
  {{- end }}
{{- if not .Values.auth.existingSecret }}
{{- $earlier := lookup "v1" "Secret" .Release.Namespace $name }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "ringmain.metadata" (list . "" "config") | nindent 2 }}
type: Opaque
data:
  {{- range ternary (list "password" "redis-password") (list "password") (empty $existing.urls) }}
  {{ . }}: {{ dig "data" . (randAlphaNum 32 | b64enc) $earlier | quote }}
  {{- end }}
{{- end }}

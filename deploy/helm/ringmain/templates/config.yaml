{{- $name := include "ringmain.name" . -}}
{{- $existing := .Values.existingServers -}}
{{- if and (not $existing.urls) (or $existing.username $existing.passwordSecret) -}}
{{- fail "existingServers has a login, but no servers: set existingServers.urls" -}}
{{- end -}}
{{- if or $existing.caSecret $existing.certificateSecret -}}
{{- range $existing.urls | default (list "") -}}
{{- if not (regexMatch "^(redis|valkey)s:" .) -}}
{{- fail "existingServers has caSecret or certificateSecret, which are for servers with TLS: set existingServers.urls, each with rediss://" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if and $existing.username (not $existing.passwordSecret) -}}
{{- fail "existingServers.username has no password: set existingServers.passwordSecret" -}}
{{- end -}}
{{- $durable := include "ringmain.durable" . -}}
{{- if $durable -}}
{{- if $existing.urls -}}
{{- fail "setup: durable is for the servers of the chart: remove it, or existingServers.urls" -}}
{{- end -}}
{{- if eq (toString .Values.pool.on_node_down) "reroute" -}}
{{- fail "pool.on_node_down: reroute may empty servers, so it is not for setup: durable: remove one of the two" -}}
{{- end -}}
{{- if gt (len $name) 44 -}}
{{- fail (printf "%s is too long for the Pods of setup: durable: choose a release name of up to 35 characters" $name) -}}
{{- end -}}
{{- else if or .Values.servers.zones (and (not $existing.urls) (ne (lower (.Values.pool.reads | default "primary")) "primary")) -}}
{{- fail "servers.zones and pool.reads are for servers with replicas: set setup: durable, or remove them" -}}
{{- else if and (not $existing.urls) (has (toString .Values.pool.on_node_down) (list "fail" "wait")) -}}
{{- fail "pool.on_node_down: fail and wait are for data that must survive, but the servers of a cache evict keys and have no disk: set setup: durable, set existingServers.urls, or remove the setting" -}}
{{- end -}}
{{- range .Values.auth.allowCommands -}}
{{- if not (has . ($.Files.Get "files/commands.txt" | replace "\r" "" | splitList "\n")) -}}
{{- fail (printf "auth.allowCommands: %q is no command that clients can use: list names from docs/reference/commands.md, as in [flushall, config get]" .) -}}
{{- end -}}
{{- end -}}
{{- with .Values.tls -}}
{{- if and (or .optional .authClients) (not .existingSecret) -}}
{{- fail "tls has no certificate: set tls.existingSecret to a Secret with tls.crt and tls.key" -}}
{{- end -}}
{{- /* Running proxies would refuse their new file, and go on admitting clients without a certificate. */ -}}
{{- $secret := and .authClients (lookup "v1" "Secret" $.Release.Namespace .existingSecret) -}}
{{- if and $secret (not (dig "data" "ca.crt" "" $secret)) -}}
{{- fail (printf "tls.authClients: Secret %s has no ca.crt: add the certificate of the CA that signs those of your clients" .existingSecret) -}}
{{- end -}}
{{- end -}}
{{- with include "ringmain.problems" . -}}
{{- fail (print "no proxy or sidecar would start with these values:" .) -}}
{{- end -}}
{{- $pool := (include "ringmain.config" (list . "follower") | fromYaml).pools.main -}}
{{- if and (include "ringmain.reroutes" .) (gt (len (.Values.databases | default list)) 1) -}}
{{- $least := 0 -}}
{{- range .Values.databases }}{{ $least = max $least (add (int .) (len $.Values.databases)) }}{{ end -}}
{{- if lt (int ($pool.refuge_database | default 15)) (int $least) -}}
{{- fail (printf "databases: each needs a refuge above them all: list fewer or lower databases, or set pool.refuge_database to %d and give the servers %d databases" $least (add1 $least)) -}}
{{- end -}}
{{- end -}}
{{- /* What an upgrade cannot change: Helm would delete servers with keys, or proxies would disagree about where the plan is. */ -}}
{{- $fixed := printf "existingServers.urls %s, pool.on_node_down %s, pool.refuge_database %v" (ternary "empty" "set" (empty $existing.urls)) (replace "wait" "fail" $pool.on_node_down) ($pool.refuge_database | default 15) -}}
{{- $annotations := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "metadata" "annotations" dict -}}
{{- $setup := ternary "cache" "durable" (empty $durable) -}}
{{- $installedSetup := dig "ringmain/setup" "cache" $annotations -}}
{{- if and $annotations (ne $setup $installedSetup) -}}
{{- fail (printf "an upgrade cannot change setup from %s to %s, because the servers and their keys would be deleted. Keep setup: %s, or install a second release" $installedSetup $setup $installedSetup) -}}
{{- end -}}
{{- if and (include "ringmain.hasBackup" .) (not (include "ringmain.hasQuorum" .)) (not $durable) (or (not $existing.urls) (eq (toString .Values.pool.on_node_down) "reroute")) -}}
{{- fail "a cache has no backups, because it never serves values that may be old: remove backup.enabled, or install a release with setup: durable" -}}
{{- end -}}
{{- if and (not $durable) (lt (int .Values.servers.count) 3) -}}
{{- fail "a cache needs three servers: raise servers.count, or set setup: durable" -}}
{{- end -}}
{{- if $durable -}}
{{- $volume := .Values.servers.volume | default dict -}}
{{- $fixed = printf "%s, servers.volume.size %q" $fixed (include "ringmain.volume" . | fromJson).initial -}}
{{- if $volume.size -}}{{/* A volume stays in its zone. */}}
{{- $fixed = printf "%s, servers.volume.storageClass %q, servers.zones %v" $fixed ($volume.storageClass | default "") (.Values.servers.zones | default list) -}}
{{- end -}}
{{- end -}}
{{- $installed := dig "ringmain/fixed" $fixed $annotations -}}
{{- if ne $fixed $installed -}}
{{- $changed := list -}}
{{- range splitList ", " $installed -}}
{{- if not (has . (splitList ", " $fixed)) }}{{ $changed = append $changed (regexReplaceAll `size "\w+"` . "size set") }}{{ end -}}
{{- end -}}
{{- fail (printf "an upgrade cannot change these values: %s. Keep them, or install a second release" (join ", " $changed)) -}}
{{- end -}}
{{- /* An upgrade must not lose the passwords in use. The generated Secret stays in the release if existingSecret names it. */ -}}
{{- $wanted := .Values.auth.existingSecret -}}
{{- $earlier := lookup "v1" "Secret" .Release.Namespace $name -}}
{{- $generated := eq (dig "metadata" "annotations" "ringmain/generated" "" $earlier) "true" -}}
{{- $before := dig "ringmain/existing-secret" $wanted $annotations -}}
{{- $inUse := lookup "v1" "Secret" .Release.Namespace ($before | default $name) -}}
{{- if and $inUse (ne $wanted $before) -}}
{{- if $wanted -}}
{{- $next := lookup "v1" "Secret" .Release.Namespace $wanted | dig "data" "redis-password" "" | b64dec | trimAll "\r\n" -}}
{{- if and (not $existing.urls) (hasKey ($inUse.data | default dict) "redis-password") (ne $next (get $inUse.data "redis-password" | b64dec | trimAll "\r\n")) -}}
{{- fail (printf "auth.existingSecret: Secret %s does not have the password of the running servers: copy redis-password to it from Secret %s" $wanted $inUse.metadata.name) -}}
{{- end -}}
{{- else if not (and $generated (eq $before $name)) -}}
{{- fail (printf "auth.existingSecret is empty, so new passwords would replace those in use: set auth.existingSecret=%s" $before) -}}
{{- end -}}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringmain.metadata" (list . "" "config" (dict "ringmain/setup" $setup "ringmain/fixed" $fixed "ringmain/existing-secret" $wanted)) | nindent 2 }}
data:
  {{- include "ringmain.files" (dict "Values" (omit .Values "quorum") "Release" .Release) }}
{{- if or (not $wanted) (and $generated (eq $wanted $name)) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "ringmain.metadata" (list . "" "config" (dict "ringmain/generated" "true")) | nindent 2 }}
type: Opaque
data:
  {{- $keys := ternary (list "password" "redis-password") (list "password") (empty $existing.urls) }}
  {{- if include "ringmain.hasQuorum" . }}
  {{- $keys = concat $keys (list "quorum-password" "quorum-admin-password") }}
  {{- end }}
  {{- range $keys }}
  {{ . }}: {{ dig "data" . (randAlphaNum 32 | b64enc) $earlier | quote }}
  {{- end }}
{{- end }}

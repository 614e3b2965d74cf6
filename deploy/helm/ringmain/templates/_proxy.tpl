{{/* The configuration of a proxy: (list $ ROLE). ROLE is member, follower, sidecar, sidecar-socket, or backup, which only runs commands. */}}
{{- define "ringmain.config" -}}
{{- $role := last . -}}
{{- with first . -}}
{{- $name := include "ringmain.name" . -}}
{{- $existing := .Values.existingServers -}}
{{- $clients := has $role (list "member" "follower") -}}
{{- $nodes := list -}}
{{- range $existing.urls -}}
{{- $nodes = append $nodes (dict "address" .) -}}
{{- else -}}
{{- $namespace := .Release.Namespace -}}
{{- range until (int .Values.servers.count) -}}
{{- $pod := printf "%s-redis-%d" $name . -}}
{{- $nodes = append $nodes (dict "name" $pod "address" (printf "%s.%s-redis.%s.svc:6379" $pod $name $namespace)) -}}
{{- end -}}
{{- end -}}
{{- $pool := dict "managed" true "nodes" $nodes "on_node_down" (ternary "reroute" "fail" (empty $existing.urls)) -}}
{{- /* Only members heed it. */ -}}
{{- if and (eq $role "member") (not $existing.urls) -}}
{{- $_ := set $pool "hand_over" true -}}
{{- end -}}
{{- if include "ringmain.durable" . -}}
{{- $_ := mergeOverwrite $pool (include "ringmain.durablePool" . | fromYaml) -}}
{{- end -}}
{{- if include "ringmain.serverSecret" . -}}
{{- $_ := set $pool "auth" (dict "password_file" "/run/secrets/ringmain/redis-password") -}}
{{- with $existing.username }}{{ $_ := set $pool.auth "username" . }}{{ end -}}
{{- end -}}
{{- $tls := dict -}}
{{- if $existing.caSecret -}}
{{- $_ := set $tls "ca_file" "/run/secrets/ringmain/ca.crt" -}}
{{- end -}}
{{- if $existing.certificateSecret -}}
{{- $_ := merge $tls (dict "cert_file" "/run/secrets/ringmain/tls.crt" "key_file" "/run/secrets/ringmain/tls.key") -}}
{{- end -}}
{{- $own := deepCopy .Values.pool -}}
{{- if $tls -}}
{{- $_ := set $own "tls" (ternary $own.tls dict (kindIs "map" $own.tls) | merge $tls) -}}
{{- end -}}
# The Pod's variables say what it has mounted, and its addresses, which a reload cannot change. The defaults are for earlier Pods.
listeners:
  - address: {{ get (dict "sidecar" "127.0.0.1:6380" "backup" "127.0.0.1:6380" "sidecar-socket" "unix:/run/ringmain/redis.sock") $role | default "${CLIENT_ADDRESS:-0.0.0.0:6380}" }}
{{- if has $role (list "sidecar" "backup") }}
    # A Pod's loopback interface is private.
    allow_open: true
{{- end }}
{{- if $clients }}
    {{- with .Values.tls }}
    {{- if .existingSecret }}
    tls:
      cert_file: /run/secrets/ringmain/clients/tls.crt
      key_file: /run/secrets/ringmain/clients/tls.key
      {{- if .authClients }}
      client_ca_file: /run/secrets/ringmain/clients/ca.crt
      {{- end }}
      {{- if .optional }}
      optional: true
      {{- end }}
    {{- end }}
    {{- end }}
users:
  - {name: default, password_file: /run/secrets/ringmain/password, previous_password_file: "${PREVIOUS_PASSWORD_FILE:-}", access: write{{ with .Values.auth.allowCommands }}, allow_commands: {{ toJson . }}{{ end }}}
{{- end }}
{{- if include "ringmain.durable" . }}
zone: "${ZONE:-}"
{{- end }}
admin:
  address: 127.0.0.1:9380
  probe_address: ${PROBE_ADDRESS:-0.0.0.0:9381}
  {{- if include "ringmain.tokenSecret" (list . $role) }}
  token_file: /run/secrets/ringmain/token
  {{- end }}
  {{- if and (eq $role "member") (include "ringmain.hasBackup" .) }}
  remote: true
  {{- end }}
drain:
  # During the delay, the Service stops sending clients. A sidecar stops after its application.
  # A member stays in Raft until DNS has the new address of the one that restarted before it (30 s).
  delay: {{ get (dict "member" "40s" "follower" "5s") $role | default "0s" }}
  timeout: 20s
topology:
{{- if eq $role "member" }}
  store: raft
  raft:
    address: "${POD_NAME}.{{ $name }}-members.{{ .Release.Namespace }}.svc:7390"
    # The name of a new Pod may not resolve yet. For Raft, this address includes IPv6.
    listen: 0.0.0.0:7390
    members: {{ include "ringmain.members" (list . 7390) | splitList "," | toJson }}
    data: /data/raft
{{- else }}
  store: follow
{{- end }}
{{ toYaml (merge (dict "pools" (dict "main" (mergeOverwrite $pool $own))) .Values.config) }}
{{- with include "ringmain.databases" . }}
databases: {{ . }}
{{- end }}
{{- if include "ringmain.hasQuorum" . }}
{{ include "ringmain.quorumConfig" . }}
{{- end }}
{{- end -}}
{{- end -}}

{{/* Not empty if the pool is a cache. */}}
{{- define "ringmain.reroutes" -}}
{{- if or (eq (toString .Values.pool.on_node_down) "reroute") (not (or .Values.existingServers.urls (include "ringmain.durable" .))) }}true{{ end -}}
{{- end -}}

{{/* The data of a ConfigMap with the files of all roles, on new lines. */}}
{{- define "ringmain.files" -}}
  {{- $files := dict }}
  {{- range $values := list .Values (omit .Values "tls") (omit .Values "backup") (omit .Values "tls" "backup") }}
  {{- $root := dict "Values" $values "Release" $.Release }}
  {{- range list "member" "follower" "sidecar" "sidecar-socket" (ternary "" "backup" (empty (include "ringmain.hasBackup" $root))) | compact }}
  {{- $key := include "ringmain.configKey" (list $root .) }}
  {{- if not (hasKey $files $key) }}
  {{- $_ := set $files $key true }}
  {{ $key }}: |
    {{- include "ringmain.config" (list $root .) | nindent 4 }}
  {{- end }}
  {{- end }}
  {{- end }}
{{- end -}}

{{/* The addresses of the members, with commas: (list $ PORT). */}}
{{- define "ringmain.members" -}}
{{- $name := include "ringmain.name" (first .) -}}
{{- range $i := until 3 -}}
{{ if $i }},{{ end }}{{ $name }}-{{ $i }}.{{ $name }}-members.{{ (first $).Release.Namespace }}.svc:{{ last $ }}
{{- end -}}
{{- end -}}

{{/* The container of a proxy: (list $ ROLE). It ends with its volumeMounts. No probe fails for lack of another Pod. */}}
{{- define "ringmain.container" -}}
{{- $role := last . -}}
{{- with first . -}}
{{- $values := get (dict "member" .Values.members "follower" .Values.followers) $role | default dict -}}
- name: ringmain
  {{- if hasPrefix "sidecar" $role }}
  restartPolicy: Always
  {{- end }}
  args: [serve, --watch, --config, /etc/ringmain/{{ $role }}.yaml]
  {{- include "ringmain.image" . | nindent 2 }}
  ports:
    - {name: probes, containerPort: 9381}
    {{- if not (hasPrefix "sidecar" $role) }}
    - {name: redis, containerPort: 6380}
    {{- end }}
    {{- if eq $role "member" }}
    - {name: raft, containerPort: 7390}
    {{- end }}
  env:
    {{- /* Without a host, an address stands for IPv4 and IPv6, or for the one that the machine has. */}}
    - {name: PROBE_ADDRESS, value: ":9381"}
    {{- if not (hasPrefix "sidecar" $role) }}
    - {name: CLIENT_ADDRESS, value: ":6380"}
    - {name: PREVIOUS_PASSWORD_FILE, value: /run/secrets/ringmain/previous-password}
    {{- end }}
    {{- /* Variables, because a proxy of 0.8.0 would reject these keys in its file. A NetworkPolicy guards the port for Raft. */}}
    {{- with concat (ternary (list "plain_raft") list (eq $role "member")) (.Values.accept | default list) }}
    - {name: RINGMAIN_ACCEPT, value: {{ join "," . | quote }}}
    {{- end }}
    {{- with .Values.mayForget }}
    - {name: RINGMAIN_MAY_FORGET, value: {{ join "," . | quote }}}
    {{- end }}
    - {name: RINGMAIN_HELM_RELEASE, value: {{ quote .Release.Name }}}
    - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
    {{- if include "ringmain.durable" . }}
    - {name: ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
    {{- end }}
    {{- include "ringmain.extra" (list $values.extraEnv 4) }}
  {{- /* A follower is not ready before its first plan, which a new pool only has once its members and servers run. */}}
  {{- $seconds := ternary 30 900 (eq $role "member") }}
  {{- /* A dead cache must keep no application from starting. */}}
  {{- $ready := ternary `"/readyz?plan=optional"` "/readyz" (and (hasPrefix "sidecar" $role) (not (empty (include "ringmain.reroutes" .)))) }}
  startupProbe: {httpGet: {path: {{ $ready }}, port: probes}, periodSeconds: 1, timeoutSeconds: 2, failureThreshold: {{ $seconds }}}
  livenessProbe: {httpGet: {path: /livez, port: probes}, timeoutSeconds: 2}
  readinessProbe: {httpGet: {path: {{ ternary `"/readyz?among=members"` $ready (eq $role "member") }}, port: probes}, periodSeconds: 2, timeoutSeconds: {{ ternary 5 2 (eq $role "member") }}, failureThreshold: 1}
  resources: {{ toJson (ternary .Values.members .Values.followers (eq $role "member")).resources }}
  volumeMounts:
    - {name: ringmain-config, mountPath: /etc/ringmain, readOnly: true}
    {{- if include "ringmain.secretSources" (list . $role) }}
    - {name: ringmain-secrets, mountPath: /run/secrets/ringmain, readOnly: true}
    {{- end }}
    {{- include "ringmain.extra" (list $values.extraVolumeMounts 4) }}
{{- end -}}
{{- end -}}

{{/*
The key of a proxy's file in the ConfigMap: (list $ ROLE). TLS and backups need further mounts. So each has files of its
own, and Pods from before keep one with which they can start.
*/}}
{{- define "ringmain.configKey" -}}
{{- $root := first . -}}
{{- last . -}}
{{- if and (has (last .) (list "member" "follower")) ($root.Values.tls | default dict).existingSecret }}-tls{{ end -}}
{{- if and (eq (last .) "member") (include "ringmain.hasBackup" $root) }}-backup{{ end -}}
.yaml
{{- end -}}

{{/* The volumes of a proxy: (list $ ROLE). */}}
{{- define "ringmain.volumes" -}}
{{- $key := include "ringmain.configKey" . -}}
{{- $file := print (last .) ".yaml" -}}
- {name: ringmain-config, configMap: {name: {{ include "ringmain.name" (first .) }}{{ include "ringmain.configSuffix" (first .) }}{{ if ne $key $file }}, items: [{key: {{ $key }}, path: {{ $file }}}]{{ end }}}}
{{- with include "ringmain.secretSources" . }}
- name: ringmain-secrets
  projected:
    sources:
      {{- trim . | nindent 6 }}
{{- end }}
{{- end -}}

{{/* The Secrets that a proxy mounts, or nothing: (list $ ROLE). */}}
{{- define "ringmain.secretSources" -}}
{{- $role := last . -}}
{{- with first . -}}
{{- if has $role (list "member" "follower") }}
{{- /* The file previous-password must exist. It has the present one, unless the next source, with all keys of the Secret, replaces it. */}}
- secret: {name: {{ include "ringmain.secret" . | quote }}, items: [{key: password, path: password}, {key: password, path: previous-password}]}
- secret: {name: {{ include "ringmain.secret" . | quote }}}
{{- with .Values.tls }}
{{- if .existingSecret }}
- secret: {name: {{ quote .existingSecret }}, items: [{key: tls.crt, path: clients/tls.crt}, {key: tls.key, path: clients/tls.key}]}
- secret: {name: {{ quote .existingSecret }}, items: [{key: ca.crt, path: clients/ca.crt}], optional: true}
{{- end }}
{{- end }}
{{- end }}
{{- with include "ringmain.tokenSecret" (list . $role) }}
- secret: {name: {{ quote . }}, items: [{key: token, path: token}]}
{{- end }}
{{- with include "ringmain.serverSecret" . }}
- secret: {name: {{ quote . }}, items: [{key: redis-password, path: redis-password}]}
{{- end }}
{{- if include "ringmain.hasQuorum" . }}
- secret: {name: {{ include "ringmain.secret" . | quote }}, items: [{key: quorum-password, path: quorum-password}]}
{{- with .Values.quorum.tlsSecret }}
- secret: {name: {{ quote . }}, items: [{key: ca.crt, path: quorum-ca.crt}]}
{{- end }}
{{- end }}
{{- with .Values.existingServers.caSecret }}
- secret: {name: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- with .Values.existingServers.certificateSecret }}
- secret: {name: {{ quote . }}, items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]}
{{- end }}
{{- end -}}
{{- end -}}

{{/* The metadata of a proxy's Pod: (list $ ROLE). Proxies reload their file, and only restart if loops changes. */}}
{{- define "ringmain.proxyMetadata" -}}
{{- $values := (first .).Values -}}
{{- $annotations := dict "ringmain/loops" (int $values.config.loops | toString) -}}
{{- if not $values.monitoring.podMonitor -}}
{{- $_ := merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9381") -}}
{{- end -}}
{{- include "ringmain.podMetadata" (list (first .) (ternary $values.members $values.followers (eq (last .) "member")) (last .) dict $annotations) -}}
{{- end -}}

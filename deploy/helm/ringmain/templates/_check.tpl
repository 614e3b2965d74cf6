{{/*
Sidecars read their file when an application's Pod starts, long after Helm has reported success. So these templates find what Ringmain
would refuse in that file, beyond the types and words of the schema. Each prints a line for each problem, and passes over values that
depend on a variable. A hook with `ringmain check` would need Secrets that may not exist yet, and would not run under `helm template`.
*/}}
{{- define "ringmain.problems" -}}
{{- $settings := .Files.Get "files/settings.yaml" | fromYaml -}}
{{- $file := include "ringmain.config" (list . "sidecar") | fromYaml -}}
{{- /* Admission controllers give Pods the variables of collectors. */ -}}
{{- $tracing := pick $file "tracing" -}}
{{- $text := toJson (omit $file "tracing") -}}
{{- $variables := list "POD_NAME" "POD_NAMESPACE" "HOSTNAME" "RINGMAIN_HELM_RELEASE" -}}
{{- range .Values.members.extraEnv }}{{ $variables = append $variables .name }}{{ end -}}
{{- range regexFindAll `\$?\$\{[^}"]*\}?` $text -1 | uniq -}}
{{- if or (hasPrefix "$$" .) (has (regexFind `\w+` .) $variables) -}}
{{- else if regexMatch `^\$\{[A-Za-z_]\w*:-.*\}$` . -}}
{{- $text = replace . (regexReplaceAll `^.*?:-|\}$` . "") $text -}}
{{- else }}
{{ . }} is no variable of the proxies: write its value, or add it to members.extraEnv and to each sidecar
{{- end -}}
{{- end -}}
{{- $file = merge (fromJson $text) $tracing -}}
{{- include "ringmain.checkRanges" (list "config" $file $settings.config) -}}
{{- include "ringmain.checkTracing" ($file.tracing | default dict) -}}
{{- include "ringmain.checkRanges" (list "pool" $file.pools.main $settings.pool) -}}
{{- include "ringmain.checkPool" $file.pools.main -}}
{{- include "ringmain.checkServers" (list .Values.existingServers.urls $file.pools.main) -}}
{{- include "ringmain.checkPatterns" (list $file $settings) -}}
{{- end -}}

{{/* A value in a normal form: a number in ns or bytes, true or false, or else its text. */}}
{{- define "ringmain.normal" -}}
{{- $text := include "ringmain.written" . -}}
{{- $duration := $text -}}
{{- range list "ms|msec" "s|secs?|seconds?" "m|mins?|minutes?" "h|hrs?|hours?" -}}
{{- $duration = regexReplaceAll (printf `(?i)(\d) ?(%s)( |$)` .) $duration (print "${1}" (splitList "|" . | first)) -}}
{{- end -}}
{{- $units := dict "ns" 1 "us" 1e3 "µs" 1e3 "μs" 1e3 "ms" 1e6 "s" 1e9 "m" 60e9 "h" 3600e9 "k" 0x400 "mi" 0x100000 "g" 0x40000000 -}}
{{- $number := `(\d+\.?\d*|\.\d+)` -}}
{{- $part := print $number `(ns|us|µs|μs|ms|s|m|h)` -}}
{{- if regexMatch (printf `^[-+]?(%s)+$` $part) $duration -}}
{{- $sum := 0.0 -}}
{{- range regexFindAll $part $duration -1 }}{{ $sum = addf $sum (mulf (regexFind $number .) (get $units (regexFind `[^\d.]+` .))) }}{{ end -}}
{{- mulf $sum (ternary -1 1 (hasPrefix "-" $duration)) | toJson -}}
{{- else if regexMatch `(?i)^\d+ ?[kmg]ib?$` $text -}}
{{- mulf (regexFind `\d+` $text) (get $units (regexFind `k|mi|g` (lower $text))) | toJson -}}
{{- else if regexMatch (printf `^[-+]?(%s|\d+(_\d+)+)$` $number) $text -}}
{{- replace "_" "" $text | float64 | toJson -}}
{{- else -}}
{{- get (dict "true" "true" "yes" "true" "on" "true" "false" "false" "no" "false" "off" "false") (lower $text) | default $text -}}
{{- end -}}
{{- end -}}

{{/* A single value as it is in the file, or nothing for null. */}}
{{- define "ringmain.written" -}}
{{- if kindIs "float64" . }}{{ toYaml . }}{{ else if not (kindIs "invalid" .) }}{{ . }}{{ end -}}
{{- end -}}

{{/* A setting as written, its default, or nothing: (list SECTION PATH DEFAULTS). PATH has at most one dot. */}}
{{- define "ringmain.setting" -}}
{{- $value := first . -}}
{{- range splitList "." (index . 1) }}{{ $value = get (ternary $value dict (kindIs "map" $value)) . }}{{ end -}}
{{- include "ringmain.written" $value | default (include "ringmain.written" (get (last .) (index . 1))) -}}
{{- end -}}

{{/* (list PLACE SECTION SETTINGS). SETTINGS is a section of files/settings.yaml. */}}
{{- define "ringmain.checkRanges" -}}
{{- $place := first . }}{{ $section := index . 1 }}{{ $defaults := (last .).defaults -}}
{{- range $path, $range := (last .).ranges -}}
{{- $value := include "ringmain.setting" (list $section $path $defaults) -}}
{{- if and $value (not (contains "${" $value)) -}}
{{- $names := list }}{{ $bounds := list -}}
{{- range slice $range 0 2 -}}
{{- $bound := include "ringmain.written" . -}}
{{- $other := and (hasKey $defaults $bound) (include "ringmain.setting" (list $section $bound $defaults)) -}}
{{- $names = append $names (ternary $bound (printf "%s (%s)" $bound $other) (not $other)) -}}
{{- $bounds = append $bounds (include "ringmain.normal" ($other | default $bound)) -}}
{{- end -}}
{{- $n := include "ringmain.normal" $value -}}
{{- if or (not (regexMatch `^-?[\d.]+(e[-+]\d+)?$` $n)) (regexMatch `\de|\.\d*\.` $value) }}
{{ $place }}.{{ $path }} is {{ $value }}, which Ringmain cannot read: write it like {{ last $names }}, in quotes
{{- else if and (eq $n "0") (eq (len $range) 3) -}}
{{- else if or (lt (float64 $n) (float64 (first $bounds))) (and (not (contains "${" (last $bounds))) (gt (float64 $n) (float64 (last $bounds)))) }}
{{ $place }}.{{ $path }} is {{ $value }}: set it to {{ if eq (len $range) 3 }}0, or {{ end }}{{ join " to " $names }}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Not empty for a host name or an IP address, without brackets. */}}
{{- define "ringmain.isHost" -}}
{{- $byte := `(25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)` -}}
{{- if regexMatch `^([^:]*\.)?\d+\.?$` . -}}
{{- if regexMatch (printf `^(%s\.){3}%[1]s$` $byte) . }}true{{ end -}}
{{- else if regexMatch `^(([\w-]{1,64}\.)*[\w-]{1,64}\.?|([[:xdigit:]]*:){2,7}[[:xdigit:].]*(%.+)?|.*\$\{.*)$` . }}true{{ end -}}
{{- end -}}

{{/* The host and port of a server, with a space between them, or nothing if they are invalid. */}}
{{- define "ringmain.hostAndPort" -}}
{{- $port := regexFind `:\d+$` . | trimPrefix ":" -}}
{{- $host := trimSuffix (print ":" $port) . | lower -}}
{{- if contains "${" . }}{{ . -}}
{{- else if and (regexMatch `^(\[.*\]|[^:]*)$` $host) (include "ringmain.isHost" (trimAll "[]" $host)) (le 1 (atoi $port)) (le (atoi $port) 65535) -}}
{{ trimAll "[]" $host }} {{ atoi $port }}
{{- end -}}
{{- end -}}

{{/* The section tracing. */}}
{{- define "ringmain.checkTracing" -}}
{{- if and .headers_file .headers_env }}
config.tracing has headers_file and headers_env: remove one of them
{{- end -}}
{{- $url := include "ringmain.written" .endpoint -}}
{{- if and $url (not (contains "${" $url)) (or (gt (len $url) 1024) (not (regexMatch `^(?i:https?)://(\[.+\]|[^\s/:@?#]+)(:\d*)?(/[^?#]*)?$` $url))) }}
config.tracing.endpoint is no URL of a collector: write it like http://collector:4318, without a login, ? or #
{{- end -}}
{{- end -}}

{{/* The pool, apart from its ranges, servers and patterns. */}}
{{- define "ringmain.checkPool" -}}
{{- $pool := . -}}
{{- $reroutes := eq .on_node_down "reroute" -}}
{{- $only := ternary (dict "reads" "(?i)primary") (dict "on_node_return" "invalidate" "refuge_database" "15" "moves.keys" "(?i)keep") $reroutes -}}
{{- range $path, $allowed := $only -}}
{{- $value := include "ringmain.setting" (list $pool $path dict) -}}
{{- if not (regexMatch (printf `^(%s)?$|\$\{` $allowed) (include "ringmain.normal" $value)) }}
pool.{{ $path }}: {{ $value }} does not work with on_node_down: {{ $pool.on_node_down }}: remove it
{{- end -}}
{{- end -}}
{{- if not (regexMatch `^([!-~]{2})?$|\$\{` (include "ringmain.written" .hash_tag)) }}
pool.hash_tag is {{ quote .hash_tag }}: set it to two visible ASCII characters, or to ""
{{- end -}}
{{- range include "ringmain.elements" (.moves | default dict).keep_data | fromJsonArray -}}
{{- if $reroutes }}
pool.moves.keep_data is not for a cache: remove it
{{- else if not (or (hasPrefix "unix:/" .) (include "ringmain.hostAndPort" .)) }}
pool.moves.keep_data has {{ quote . }}: write a list of host:port
{{- end -}}
{{- end -}}
{{- with ternary .tls dict (kindIs "map" .tls) -}}
{{- if ne (empty .cert_file) (empty .key_file) }}
pool.tls has only one of cert_file and key_file: set both, or existingServers.certificateSecret
{{- end -}}
{{- if and (eq (lower (toString .verify)) "ca") (not .ca_file) }}
pool.tls.verify: ca needs your own CA: set existingServers.caSecret
{{- end -}}
{{- if and .server_name (not (include "ringmain.isHost" (toString .server_name))) }}
pool.tls.server_name is {{ quote .server_name }}: set it to a host name or an IP address
{{- end -}}
{{- end -}}
{{- end -}}

{{/* A list of texts as JSON. A single value stands for a list with one element. */}}
{{- define "ringmain.elements" -}}
{{- $all := list -}}
{{- range ternary . (list .) (kindIs "slice" .) }}{{ $all = append $all (include "ringmain.written" .) }}{{ end -}}
{{- toJson (ternary list $all (kindIs "invalid" .)) -}}
{{- end -}}

{{/* (list URLS POOL) */}}
{{- define "ringmain.checkServers" -}}
{{- $tls := (last .).tls }}{{ $seen := dict -}}
{{- $secure := ternary "true" (include "ringmain.normal" $tls | default "false") (kindIs "map" $tls) -}}
{{- if not (hasKey (last .) "tls") }}{{ $secure = "" }}{{ end -}}
{{- range first . -}}
{{- $scheme := toString (regexMatch `^(redis|valkey)s:` .) -}}
{{- $secure = ternary $secure $scheme (has $secure (list "true" "false")) -}}
{{- $address := regexReplaceAll `^\w+://|/0?$` . "" -}}
{{- $server := include "ringmain.hostAndPort" (ternary $address (print $address ":6379") (regexMatch `:\d+$` $address)) -}}
{{- if not $server }}
existingServers.urls has {{ . }}, whose host or port is invalid: write it like rediss://a.example:6380
{{- else if hasKey $seen $server }}
existingServers.urls has {{ . }} and {{ get $seen $server }}, which are the same server: remove one of them
{{- else if ne $scheme $secure }}
existingServers.urls has {{ . }}, which contradicts pool.tls or the first URL: use TLS for all servers, or for none
{{- end -}}
{{- $_ := set $seen $server . -}}
{{- end -}}
{{- end -}}

{{/* What all keys of a pattern begin with. If it matches only one key, a zero byte marks the end. */}}
{{- define "ringmain.prefix" -}}
{{- $literal := regexFind `(?s)^(\\.|[^*?\[])*` . -}}
{{- regexReplaceAll `(?s)\\(.)` $literal "${1}" }}{{ if eq $literal . }}{{ "\x00" }}{{ end -}}
{{- end -}}

{{/* (list PLACE PATTERN) */}}
{{- define "ringmain.checkPattern" -}}
{{- if or (not (last .)) (gt (len (last .)) 1024) (hasPrefix "__ringmain:" (include "ringmain.prefix" (last .))) }}
{{ first . }} is no pattern of clients' keys: give it 1 to 1024 bytes that do not begin with __ringmain:
{{- end -}}
{{- end -}}

{{/* The locks, the counters and the keys of the near cache: (list FILE SETTINGS). */}}
{{- define "ringmain.checkPatterns" -}}
{{- $file := first . }}{{ $places := dict }}{{ $repair := "" -}}
{{- range $kind := list "locks" "counters" -}}
{{- $settings := get (last $) $kind -}}
{{- range $i, $pattern := get $file $kind | default list -}}
{{- $place := printf "quorum.%s[%d]" $kind $i -}}
{{- include "ringmain.checkPattern" (list (print $place ".keys") .keys) -}}
{{- with get $places .keys }}
{{ $place }} has the same keys as {{ . }}: remove one of them
{{- end -}}
{{- $_ := set $places .keys $place -}}
{{- if eq (lower (toString .mode)) "owner" -}}
{{- range $key, $_ := omit . "keys" "mode" -}}
{{- $value := include "ringmain.setting" (list $pattern $key $settings.defaults) -}}
{{- if and (ne (include "ringmain.normal" $value) (include "ringmain.normal" (get $settings.defaults $key))) (not (contains "${" $value)) }}
{{ $place }} has mode: owner, so its keys are in the pool: remove {{ $key }}
{{- end -}}
{{- end -}}
{{- else -}}
{{- include "ringmain.checkRanges" (list $place . $settings) -}}
{{- $own := include "ringmain.setting" (list . "repair" $settings.defaults) | lower -}}
{{- if and $repair (ne $own $repair) (not (contains "${" (print $own $repair))) }}
{{ $place }}.repair is {{ $own }}, but a repair copies all counters: give all patterns the same value
{{- end -}}
{{- $repair = $repair | default $own -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $pool := $file.pools.main -}}
{{- $written := ($pool.near_cache | default dict).keys -}}
{{- $cached := include "ringmain.elements" $written | fromJsonArray -}}
{{- if or (gt (len $cached) 100) (and (kindIs "string" $written) (regexMatch `[, \n\[\]]|^-.` $written)) }}
pool.near_cache.keys is no list of up to 100 patterns: write it like ["config:*", "flags:*"]
{{- else if and $cached (not (regexMatch `(?i)^primary$|\$\{` ($pool.reads | default "primary"))) }}
pool.near_cache needs reads from primaries, because replicas can return older values: remove it, or set pool.reads to primary
{{- end -}}
{{- range $i, $keys := $cached -}}
{{- include "ringmain.checkPattern" (list (printf "pool.near_cache.keys[%d]" $i) $keys) -}}
{{- range $other, $place := $places -}}
{{- $a := include "ringmain.prefix" $keys }}{{ $b := include "ringmain.prefix" $other -}}
{{- if or (hasPrefix $a $b) (hasPrefix $b $a) }}
pool.near_cache.keys[{{ $i }}] may match keys of {{ $place }}, which must not be cached: choose patterns with different prefixes
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

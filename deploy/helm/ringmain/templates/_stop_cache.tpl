{{/*
The lifecycle of a cache's server: it announces its stop, and waits until the coordinator permits it. The pool needs hand_over.
The hook ends at once if it cannot announce the stop, or no proxy is connected, and after 20 s at the latest.
TestAnnouncedStopOfACachesServerFailsNoCommand runs the script.
*/}}
{{- define "ringmain.stopCache" -}}
{{- $program := .Values.servers.program -}}
{{- $pool := (include "ringmain.config" (list . "follower") | fromYaml).pools.main -}}
lifecycle:
  preStop:
    exec:
      command:
        - sh
        - -c
        - |
          exec </dev/null >/dev/null 2>&1
          cli=$0 refuge=$1 file=$2 breaks=$(printf '\n\r')
          announce() {
            REDISCLI_AUTH=${1%"${1##*[!$breaks]}"}
            export REDISCLI_AUTH VALKEYCLI_AUTH="$REDISCLI_AUTH"
            [ "$("$cli" CONFIG SET replica-priority 0)" = OK ]
          }
          may_stop() {
            case $("$cli" INFO clients) in *connected_clients:1[!0-9]*) return 0 ;; esac
            [ "$("$cli" -n "$refuge" EXISTS __ringmain:may-stop)" = 1 ]
          }
          sleep 20 &
          limit=$!
          {
            if announce "$(cat "$file")" || announce "$PASSWORD"; then
              until may_stop; do sleep 0.2 || sleep 1; done
            fi
            kill "$limit"
          } &
          wait "$limit"
          kill "$!"
          exit 0
        - {{ ternary (print (trimSuffix "-server" $program) "-cli") "redis-cli" (hasSuffix "-server" $program) | quote }}
        - {{ $pool.refuge_database | default 15 | int | quote }}
        - /run/secrets/ringmain/redis-password
{{- end -}}

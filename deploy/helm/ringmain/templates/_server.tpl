{{/* Not empty if the chart's servers keep data. After `helm upgrade --reuse-values` from 0.3.0, the value is missing. */}}
{{- define "ringmain.durable" -}}
{{- if eq (toString .Values.setup) "durable" }}true{{ end -}}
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
  - {{ include "ringmain.serverProgram" . }}
args: {{ concat (list "--save" "" "--maxmemory" $values.maxmemory) $own $values.args | toJson }}
env:
  - name: PASSWORD
    valueFrom:
      secretKeyRef: {name: {{ include "ringmain.secret" . | quote }}, key: redis-password}
ports:
  - {name: redis, containerPort: 6379}
{{- end -}}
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

{{- $name := include "ringmain.name" . -}}
{{- $annotations := lookup "apps/v1" "StatefulSet" .Release.Namespace (print $name "-quorum") | dig "metadata" "annotations" dict -}}
{{- $installed := get $annotations "ringmain/fixed" -}}
{{- if not (include "ringmain.hasQuorum" .) -}}
{{- if $installed -}}
{{- fail (printf "this release has a quorum, whose locks and counters would become ordinary keys: set quorum.enabled=true. To remove it, first run: kubectl -n %s delete statefulset %s-quorum" .Release.Namespace $name) -}}
{{- end -}}
{{- else -}}
{{- $values := .Values.quorum -}}
{{- $quorum := list . "quorum" -}}
{{- $secret := include "ringmain.secret" . -}}
{{- $certificate := ternary "" $values.tlsSecret (eq $values.tlsStep "prepare") -}}
{{- if gt (len $name) 45 -}}
{{- fail (printf "%s is too long for the Pods of a quorum: choose a release name of up to 36 characters" $name) -}}
{{- end -}}
{{- if not (contains "quorum: safe" (include "ringmain.quorumConfig" .)) -}}
{{- fail "the quorum has no keys: add a pattern without mode: owner to quorum.locks or quorum.counters" -}}
{{- end -}}
{{- $limit := dig "resources" "limits" "memory" 0 $values -}}
{{- if and $limit (lt (include "ringmain.bytes" $limit | float64) (mulf (include "ringmain.bytes" $values.maxmemory) 2)) -}}
{{- fail (printf "a server with quorum.maxmemory %s can need twice as much while it rewrites its file, but may use %v: raise quorum.resources.limits.memory" $values.maxmemory $limit) -}}
{{- end -}}
{{- $fixed := printf "quorum.count %d, quorum.volume.size %s, quorum.volume.storageClass %q" (int $values.count) $values.volume.size $values.volume.storageClass -}}
{{- if and $installed (ne $installed $fixed) -}}
{{- fail (printf "an upgrade cannot change these values: %s. Keep them, or install a second release" $installed) -}}
{{- end -}}
{{- /* Only Pods of neighbouring steps can talk to each other. */ -}}
{{- $steps := list "quorum.tlsSecret=" "quorum.tlsStep=prepare" "quorum.tlsStep=switch" "quorum.tlsStep=require" -}}
{{- $step := ternary 0 (get (dict "prepare" 1 "switch" 2 "require" 3) $values.tlsStep) (empty $values.tlsSecret) -}}
{{- $before := dig "ringmain/tls-step" $step $annotations | int -}}
{{- if gt (max (sub $step $before) (sub $before $step)) 1 -}}
{{- fail (printf "the quorum's TLS changes in steps, or locks and counters would fail: first upgrade with quorum.tlsSecret and %s" (index $steps (add $before (ternary 1 -1 (gt $step $before))))) -}}
{{- end -}}
{{- /* A member that restarts could not mount a missing key. config.yaml completes the generated Secret. */ -}}
{{- range list (list "auth.existingSecret" .Values.auth.existingSecret "quorum-password" "quorum-admin-password") (list "quorum.tlsSecret" $values.tlsSecret "tls.crt" "tls.key" "ca.crt") -}}
{{- $place := first . -}}
{{- $found := and (index . 1) (lookup "v1" "Secret" $.Release.Namespace (index . 1)) -}}
{{- if and $found (not (dig "metadata" "annotations" "ringmain/generated" "" $found)) -}}
{{- range slice . 2 -}}
{{- if not (dig "data" . "" $found) -}}
{{- fail (printf "%s: Secret %s has no %s, which the quorum needs: add that key" $place $found.metadata.name .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ringmain.metadata" (list . "-quorum" "quorum" (dict "ringmain/fixed" $fixed "ringmain/tls-step" (toString $step))) | nindent 2 }}
spec:
  replicas: {{ int $values.count }}
  serviceName: {{ $name }}-quorum
  # The initialisation needs all servers, and a repair a majority.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "ringmain.labels" $quorum | nindent 6 }}
  template:
    metadata:
      {{- include "ringmain.podMetadata" (list . $values "quorum" dict dict) | nindent 6 }}
    spec:
      {{- include "ringmain.pod" (list . $values "quorum" 999) | nindent 6 }}
      topologySpreadConstraints:
        # The servers must not share a machine, unless there are too few, and should not share a zone.
        {{- range $key, $otherwise := dict "kubernetes.io/hostname" "DoNotSchedule" "topology.kubernetes.io/zone" "ScheduleAnyway" }}
        - maxSkew: 1
          topologyKey: {{ $key }}
          whenUnsatisfiable: {{ $otherwise }}
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              {{- include "ringmain.labels" $quorum | nindent 14 }}
        {{- end }}
      {{- with $values.extraInitContainers }}
      initContainers:
        {{- include "ringmain.extraContainers" (list $ . 999) }}
      {{- end }}
      containers:
        - name: redis
          image: {{ quote .Values.servers.image }}
          {{- include "ringmain.restricted" (list . 999) | nindent 10 }}
          command:
            - sh
            - -c
            - |
              {{- if $certificate }}
              {{- include "ringmain.askQuorumServer" . | nindent 14 }}
              # A server only reads a renewed certificate when it is told to.
              while sleep 30; do ask CONFIG SET tls-cert-file /run/secrets/ringmain/tls.crt | grep -vx OK; done &
              {{- end }}
              # Like Ringmain, ignore line breaks at the end of a password.
              breaks=$(printf '\n\r')
              PASSWORD=${PASSWORD%"${PASSWORD##*[!$breaks]}"}
              ADMIN_PASSWORD=${ADMIN_PASSWORD%"${ADMIN_PASSWORD##*[!$breaks]}"}
              set -f
              rights='~* resetchannels -@all +info +config|get +client|setname +client|id +client|kill +eval +evalsha +get +set +mget +mset +del +exists +pexpire +pttl +time +getrange +setrange +scan +dbsize'
              exec "$0" --requirepass "${ADMIN_PASSWORD:?quorum-admin-password is empty}" \
                --user ringmain on ">${PASSWORD:?quorum-password is empty}" $rights +ping "$@"
            - {{ .Values.servers.program }}
          {{- $args := list "--save" "" "--dir" "/data" "--appendonly" "yes" "--appendfsync" "always" "--no-appendfsync-on-rewrite" "no" }}
          {{- $args = concat $args (list "--maxmemory" $values.maxmemory "--maxmemory-policy" "noeviction" "--unixsocket" "/run/ringmain/redis.sock") }}
          {{- if $certificate }}
          {{- $args = concat $args (list "--port" "0" "--tls-port" "6379" "--tls-auth-clients" "no") }}
          {{- $args = concat $args (list "--tls-cert-file" "/run/secrets/ringmain/tls.crt" "--tls-key-file" "/run/secrets/ringmain/tls.key") }}
          {{- end }}
          args: {{ toJson $args }}
          env:
            - {name: PASSWORD, valueFrom: {secretKeyRef: {name: {{ quote $secret }}, key: quorum-password}}}
            - {name: ADMIN_PASSWORD, valueFrom: {secretKeyRef: {name: {{ quote $secret }}, key: quorum-admin-password}}}
            {{- include "ringmain.extra" (list $values.extraEnv 12) }}
          ports:
            - {name: redis, containerPort: 6379}
          # Updates and drains wait until this server is in DNS, votes, and has the held locks. The keeper ends the last wait, or else the
          # longest TTL in its record does. Before the initialisation, the server only has to answer, or an update that repairs the other
          # Pods would never reach them.
          readinessProbe:
            exec:
              command:
                - sh
                - -c
                - |
                  {{- include "ringmain.askQuorumServer" . | nindent 18 }}
                  [ "$(ask EXISTS __ringmain:quorum)" = 1 ] || [ ! -e /etc/record/settings ] || { echo "waits for its repair"; exit 1; }
                  [ "$(ask EXISTS __ringmain:quarantine)" = 0 ] || { echo "does not vote on locks yet"; exit 1; }
                  [ -e /etc/record/settings ] || exit 0
                  [ "$(ask EVAL '
                    local process = string.match(redis.call("INFO", "server"), "run_id:(%x+)")
                    if redis.call("EXISTS", KEYS[1]) == 1 and redis.call("GET", KEYS[2]) ~= process then
                      local longest = 0
                      for _, nanoseconds in pairs(cjson.decode(ARGV[1])) do longest = math.max(longest, math.ceil(nanoseconds / 1e6)) end
                      if longest > 0 then redis.call("SET", KEYS[3], process, "PX", longest) end
                      redis.call("SET", KEYS[2], process)
                    end
                    return redis.call("EXISTS", KEYS[3])
                  ' 3 __ringmain:quorum __ringmain:seen __ringmain:joining "$(cat /etc/record/settings)")" != 1 ] ||
                    { echo "may lack held locks"; exit 1; }
            initialDelaySeconds: {{ int .Values.servers.startDelaySeconds | add 5 }}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 1
          resources: {{ toJson $values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: socket, mountPath: /run/ringmain}
            - {name: secrets, mountPath: /run/secrets/ringmain, readOnly: true}
            - {name: record, mountPath: /etc/record, readOnly: true}
            {{- include "ringmain.extra" (list $values.extraVolumeMounts 12) }}
        {{- include "ringmain.extraContainers" (list . $values.extraContainers 999) }}
      volumes:
        - {name: socket, emptyDir: {}}
        - {name: record, configMap: {name: {{ $name }}-quorum-record, optional: true}}
        - name: secrets
          projected:
            sources:
              - secret: {name: {{ quote $secret }}, items: [{key: quorum-admin-password, path: admin-password}]}
              {{- with $certificate }}
              - secret: {name: {{ quote . }}, items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]}
              {{- end }}
        {{- include "ringmain.extra" (list $values.extraVolumes 8) }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.volume.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $values.volume.size }}}
---
{{ include "ringmain.budget" (list . "-quorum" "quorum") }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "ringmain.metadata" (list . "-quorum" "quorum") | nindent 2 }}
spec:
  clusterIP: None
  # An empty server only becomes ready after a proxy has repaired it.
  publishNotReadyAddresses: true
  selector:
    {{- include "ringmain.labels" $quorum | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
{{- range list "" $values.tlsSecret | uniq }}
{{- $root := dict "Release" $.Release "Values" (set (omit $.Values "quorum") "quorum" (set (deepCopy $values) "tlsSecret" .)) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringmain.metadata" (list $ (include "ringmain.configSuffix" $root) "config") | nindent 2 }}
data:
  {{- include "ringmain.files" $root }}
{{- end }}
{{- end }}

{{- if include "ringmain.durable" . -}}
{{- $name := include "ringmain.name" . -}}
{{- $values := .Values.servers -}}
{{- $volume := $values.volume | default dict -}}
{{- $server := list . "server" -}}
{{- $sizes := include "ringmain.volume" . | fromJson -}}
{{- /* Node N has the Pods a-N and b-N. With a StatefulSet for each copy, a Pod's number tells the scheduler which Pods to keep apart. */ -}}
{{- range $i, $copy := list "a" "b" }}
{{- $placed := deepCopy $values }}
{{- with $values.zones }}
{{- $_ := set $placed "nodeSelector" (merge (dict "topology.kubernetes.io/zone" (index . $i)) ($values.nodeSelector | default dict)) }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ringmain.metadata" (list $ (print "-redis-" $copy) "server") | nindent 2 }}
spec:
  # No replicas: only the scaler sets them. Otherwise, an upgrade or a rollback would stop servers that still have keys.
  serviceName: {{ $name }}-redis
  # No server is ready before the pool has started, which needs all of them.
  podManagementPolicy: Parallel
  # The scaler evicts outdated Pods while all copies are in sync.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels:
      {{- include "ringmain.labels" $server | nindent 6 }}
      ringmain/copy: {{ $copy }}
  template:
    metadata:
      {{- include "ringmain.podMetadata" (list $ $values "server" (dict "ringmain/copy" $copy) (dict "kubectl.kubernetes.io/default-container" "redis")) | nindent 6 }}
    spec:
      {{- include "ringmain.pod" (list $ $placed "server" 999) | nindent 6 }}
      topologySpreadConstraints:
        # The servers of a node must not share a machine, unless there is only one, and should not share a zone.
        {{- range $key, $otherwise := dict "kubernetes.io/hostname" "DoNotSchedule" "topology.kubernetes.io/zone" "ScheduleAnyway" }}
        - maxSkew: 1
          topologyKey: {{ $key }}
          whenUnsatisfiable: {{ $otherwise }}
          # A machine that takes no server, such as the control plane's, must not count as the emptier one.
          nodeTaintsPolicy: Honor
          matchLabelKeys: [apps.kubernetes.io/pod-index]
          labelSelector:
            matchLabels:
              {{- include "ringmain.labels" $server | nindent 14 }}
        {{- end }}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "ringmain.labels" $server | nindent 14 }}
      # A primary keeps running until a replica is in sync and no keys move. Normally, a server stops within seconds.
      terminationGracePeriodSeconds: 3600
      initContainers:
        {{- include "ringmain.awaitDNS" $ | nindent 8 }}
        {{- include "ringmain.extraContainers" (list $ $values.extraInitContainers 999) }}
      containers:
        - name: redis
          {{- $own := list "--maxmemory-policy" "noeviction" "--dir" "/data" "--appendonly" "yes" "--repl-diskless-sync-delay" "0" }}
          {{- /* With timestamps, a flush can be undone. */}}
          {{- $own = concat $own (list "--aof-timestamp-enabled" "yes" "--repl-backlog-size" (include "ringmain.backlog" $)) }}
          {{- $own = concat $own (list "--client-output-buffer-limit" "replica" $values.replicaBuffer "0" "0") (include "ringmain.lazyFreeing" $ | fromJsonArray) }}
          {{- include "ringmain.server" (list $ $own) | nindent 10 }}
          lifecycle:
            preStop:
              exec:
                # A server that is writing its first file refuses the kubelet's one SIGTERM, so the hook leaves a loop that repeats it.
                command:
                  - sh
                  - -c
                  - |
                    while [ -e /run/ringmain/hold ]; do sleep 1; done
                    while sleep 5; do kill 1; done </dev/null >/dev/null 2>&1 &
          resources: {{ include "ringmain.serverResources" $ }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: hold, mountPath: /run/ringmain, readOnly: true}
            - {name: password, mountPath: /run/secrets/ringmain, readOnly: true}
            {{- include "ringmain.extra" (list $values.extraVolumeMounts 12) }}
        # Is ready while the server is the primary or in sync. At a stop, it deletes the file hold once the server has left its node.
        - name: attendant
          {{- include "ringmain.image" $ | nindent 10 }}
          args:
            - attend
            - main
            - --address=$(POD_NAME).{{ $name }}-redis.{{ $.Release.Namespace }}.svc:6379
            - --server=127.0.0.1:6379
            - --password-file=/run/secrets/ringmain/redis-password
            - --members={{ include "ringmain.members" (list $ 9381) }}
            - --hold=/run/ringmain/hold
            - --probe-address=:9381
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: RINGMAIN_HAS_VOLUME, value: {{ not (empty $volume.size) | quote }}}
          ports:
            - {name: attendant, containerPort: 9381}
          readinessProbe: {httpGet: {path: /readyz, port: attendant}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 1}
          resources: {{ include "ringmain.smallResources" $ }}
          volumeMounts:
            - {name: hold, mountPath: /run/ringmain}
            - {name: password, mountPath: /run/secrets/ringmain, readOnly: true}
        {{- include "ringmain.extraContainers" (list $ $values.extraContainers 999) }}
      volumes:
        - {name: hold, emptyDir: {}}
        {{- include "ringmain.passwordVolume" $ | nindent 8 }}
        {{- include "ringmain.extra" (list $values.extraVolumes 8) }}
  {{- if not $volume.size }}
        - {name: data, emptyDir: {}}
  {{- else }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $volume.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $sizes.initial }}}
  {{- end }}
{{- end }}
{{- end }}

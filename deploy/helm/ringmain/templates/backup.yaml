{{- if include "ringmain.hasBackup" . -}}
{{- $name := include "ringmain.name" . -}}
{{- $values := deepCopy .Values.backup -}}
{{- $volume := $values.volume -}}
{{- $claim := $volume.existingClaim | default (print $name "-backups") -}}
{{- $memory := printf "%dMi" (addf (divf (mulf (include "ringmain.bytes" .Values.servers.maxmemory) 1.5) 0x100000) 256 | ceil | int64) -}}
{{- $requests := dict "cpu" "10m" "memory" "32Mi" -}}
{{- $env := list (dict "name" "RINGMAIN_REMOTE" "value" (include "ringmain.members" (list . 9381))) (dict "name" "RINGMAIN_INSTALLED_CONFIG" "value" "/etc/ringmain/backup.yaml") -}}
{{- $mounts := `[{name: backups, mountPath: /backups}, {name: ringmain-config, mountPath: /etc/ringmain, readOnly: true}, {name: ringmain-secrets, mountPath: /run/secrets/ringmain, readOnly: true}]` | fromYamlArray -}}
{{- if not .Values.auth.tokenSecret -}}
apiVersion: v1
kind: Secret
metadata:
  {{- include "ringmain.metadata" (list . "-token" "backup") | nindent 2 }}
type: Opaque
data:
  token: {{ lookup "v1" "Secret" .Release.Namespace (print $name "-token") | dig "data" "token" (randAlphaNum 32 | b64enc) | quote }}
{{- end }}
{{- if not $volume.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "ringmain.metadata" (list . "-backups" "backup" (dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false")) | nindent 2 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $volume.storageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ include "ringmain.backupSize" . | quote }}}
{{- end }}
---
# Waits for an operator's commands, with the backups and a server program that can read them. A restore is such a command, and no object
# or value, so that no upgrade or rollback can repeat it.
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "ringmain.metadata" (list . "-backup" "backup") | nindent 2 }}
spec:
  replicas: 1
  # Only one machine can mount the volume.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "ringmain.labels" (list . "backup") | nindent 6 }}
  template:
    metadata:
      {{- include "ringmain.podMetadata" (list . $values "backup" dict (dict "kubectl.kubernetes.io/default-container" "backup")) | nindent 6 }}
    spec:
      {{- include "ringmain.pod" (list . $values "backup" 65532) | nindent 6 }}
      initContainers:
        - name: copy-program
          {{- include "ringmain.image" . | nindent 10 }}
          args: [generate, program, /program/ringmain]
          resources: {{ dict "requests" $requests "limits" (dict "cpu" "1" "memory" "256Mi") | toJson }}
          volumeMounts:
            - {name: program, mountPath: /program}
        {{- include "ringmain.extraContainers" (list . $values.extraInitContainers 65532) }}
      containers:
        - name: backup
          image: {{ quote .Values.servers.image }}
          {{- include "ringmain.restricted" (list . 65532) | nindent 10 }}
          command: [sh, -c, "trap exit TERM; while :; do sleep 3600 & wait; done"]
          workingDir: /backups
          env: {{ concat $env ($values.extraEnv | default list) | toJson }}
          resources: {{ $values.resources | default (dict "requests" $requests "limits" (dict "cpu" "1" "memory" $memory)) | toJson }}
          volumeMounts:
            {{- toYaml $mounts | nindent 12 }}
            - {name: program, mountPath: /ringmain, subPath: ringmain, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- include "ringmain.extra" (list $values.extraVolumeMounts 12) }}
        {{- include "ringmain.extraContainers" (list . $values.extraContainers 65532) }}
      volumes:
        - {name: backups, persistentVolumeClaim: {claimName: {{ quote $claim }}}}
        {{- include "ringmain.volumes" (list . "backup") | nindent 8 }}
        - {name: program, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        {{- include "ringmain.extra" (list $values.extraVolumes 8) }}
{{- if $values.schedule }}
{{- /* The jobs run beside that Pod, because they share its volume. */}}
{{- $beside := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "ringmain.labels" (list . "backup") | fromYaml)) }}
{{- $_ := set $values "affinity" (dict "podAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $beside))) }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "ringmain.metadata" (list . (ternary "-backup" "-b" (le (len $name) 45)) "backup-job") | nindent 2 }}
spec:
  schedule: {{ quote $values.schedule }}
  {{- with $values.timeZone }}
  timeZone: {{ quote . }}
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A job that hangs would prevent all later ones.
      activeDeadlineSeconds: 43200
      template:
        metadata:
          {{- include "ringmain.podMetadata" (list . $values "backup-job" dict dict) | nindent 10 }}
        spec:
          {{- include "ringmain.pod" (list . $values "backup-job" 65532) | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "ringmain.image" . | nindent 14 }}
              args: {{ concat (list "backup" "/backups" "--keep" (int $values.keep | toString) "--min-free" "0") ($values.args | default list) | toJson }}
              env: {{ toJson $env }}
              resources: {{ dict "requests" $requests "limits" (dict "cpu" "1" "memory" "256Mi") | toJson }}
              volumeMounts:
                {{- toYaml $mounts | nindent 16 }}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: {{ quote $claim }}}}
            {{- include "ringmain.volumes" (list . "backup") | nindent 12 }}
{{- end }}
{{- end }}

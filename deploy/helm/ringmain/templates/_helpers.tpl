{{/* The name of the Service, and the prefix of all other names. It leaves room for the suffixes that Kubernetes adds. */}}
{{- define "ringmain.name" -}}
{{- $name := ternary .Release.Name (printf "%s-ringmain" .Release.Name) (contains "ringmain" .Release.Name) -}}
{{- if or (gt (len $name) 46) (not (regexMatch "^[a-z][-a-z0-9]*$" $name)) -}}
{{- fail (printf "%s cannot name Services and Pods: choose a release name of up to 37 characters, with a letter first and no dots" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "ringmain.secret" -}}
{{- .Values.auth.existingSecret | default (include "ringmain.name" .) -}}
{{- end -}}

{{/* The Secret with the password of the servers, or nothing. */}}
{{- define "ringmain.serverSecret" -}}
{{- ternary (include "ringmain.secret" .) .Values.existingServers.passwordSecret (empty .Values.existingServers.urls) -}}
{{- end -}}

{{/* The labels of a component: (list $ NAME). They have no version, so that an upgrade restarts only the Pods that change. */}}
{{- define "ringmain.labels" -}}
app.kubernetes.io/name: ringmain
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end -}}

{{/* Not empty if the release has backups. ringmain.files also asks without the section. */}}
{{- define "ringmain.hasBackup" -}}
{{- if (.Values.backup | default dict).enabled }}true{{ end -}}
{{- end -}}

{{/* A claim cannot shrink, and may be that of an earlier release. */}}
{{- define "ringmain.backupSize" -}}
{{- include "ringmain.claimSize" (list . (print (include "ringmain.name" .) "-backups") .Values.backup.volume.size) -}}
{{- end -}}

{{/* The Secret with the admin token of a role, or nothing: (list $ ROLE). Backups need one, which backup.yaml generates. */}}
{{- define "ringmain.tokenSecret" -}}
{{- $root := first . -}}
{{- if hasPrefix "sidecar" (last .) -}}
{{- else if $root.Values.auth.tokenSecret -}}
{{- $root.Values.auth.tokenSecret -}}
{{- else if and (include "ringmain.hasBackup" $root) (ne (last .) "follower") -}}
{{- include "ringmain.name" $root }}-token
{{- end -}}
{{- end -}}

{{/* (list $ SUFFIX COMPONENT), or with a dict of annotations as a fourth item. It ends with the labels. */}}
{{- define "ringmain.metadata" -}}
{{- $root := first . -}}
name: {{ include "ringmain.name" $root }}{{ index . 1 }}
namespace: {{ $root.Release.Namespace | quote }}
{{- with merge dict (slice . 3 | first | default dict) ($root.Values.commonAnnotations | default dict) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
labels:
  {{- include "ringmain.labels" (list $root (index . 2)) | nindent 2 }}
  {{- with include "ringmain.ownLabels" (list "commonLabels" $root.Values.commonLabels) }}
  {{- nindent 2 . }}
  {{- end }}
{{- end -}}

{{/* What all Pods have in their spec: (list $ VALUES COMPONENT USER). */}}
{{- define "ringmain.pod" -}}
{{- $root := first . -}}
automountServiceAccountToken: {{ has (index . 2) (list "scaler" "keeper") }}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if not $root.Values.openShift }}
  fsGroup: {{ last . }}
  {{- end }}
  seccompProfile: {type: RuntimeDefault}
{{- $secrets := (ternary $root.Values.servers $root.Values (has (index . 2) (list "server" "quorum"))).imagePullSecrets }}
{{- if or (and (eq (index . 2) "server") (include "ringmain.durable" $root)) (eq (index . 2) "backup") }}{{/* These have both images. */}}
{{- $secrets = concat ($root.Values.servers.imagePullSecrets | default list) ($root.Values.imagePullSecrets | default list) | uniq }}
{{- end }}
imagePullSecrets: {{ toJson $secrets }}
nodeSelector: {{ toJson (index . 1).nodeSelector }}
tolerations: {{ toJson (index . 1).tolerations }}
{{- with (index . 1).affinity | default $root.Values.affinity }}
affinity: {{ toJson . }}
{{- end }}
{{- with (index . 1).priorityClassName | default $root.Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end -}}

{{/* (list $ COMPONENT) */}}
{{- define "ringmain.spread" -}}
topologySpreadConstraints:
  {{- range $key := list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
  - maxSkew: 1
    topologyKey: {{ $key }}
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "ringmain.labels" $ | nindent 8 }}
  {{- end }}
{{- end -}}

{{/* (list $ SUFFIX COMPONENT) */}}
{{- define "ringmain.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "ringmain.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "ringmain.labels" (list (first .) (last .)) | nindent 6 }}
{{- end -}}

{{/* The securityContext of a container: (list $ USER). OpenShift chooses the user itself, and rejects any other. */}}
{{- define "ringmain.restricted" -}}
securityContext:
  {{- if not (first .).Values.openShift }}
  runAsUser: {{ last . }}
  runAsGroup: {{ last . }}
  {{- end }}
  runAsNonRoot: true
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
  seccompProfile: {type: RuntimeDefault}
{{- end -}}

{{- define "ringmain.image" -}}
image: {{ printf "%s:%s" .Values.image.repository .Values.image.tag | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "ringmain.restricted" (list . 65532) }}
{{- end -}}

{{/* The bytes in a quantity of Kubernetes, such as 1.5Gi, or a size of Redis, such as 256mb. 0 if it is neither. */}}
{{- define "ringmain.bytes" -}}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) -}}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 0x400 "Mi" 0x100000 "Gi" 0x40000000 "Ti" 0x10000000000 "mb" 0x100000 "gb" 0x40000000 -}}
{{- mulf (trimSuffix $unit (toString .)) (get $units $unit) -}}
{{- end -}}

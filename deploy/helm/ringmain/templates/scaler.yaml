{{- if not .Values.existingServers.urls -}}
{{- $name := include "ringmain.name" . -}}
{{- $durable := include "ringmain.durable" . -}}
{{- $sets := ternary (list (print $name "-redis")) (list (print $name "-redis-a") (print $name "-redis-b")) (empty $durable) -}}
{{- $metadata := include "ringmain.metadata" (list . "-scaler" "scaler") | nindent 2 -}}
{{- $values := merge (pick .Values.members "nodeSelector" "tolerations") (.Values.scaler | default dict) -}}
{{- $annotations := dict -}}
{{- $sizes := dict -}}
{{- if $durable -}}
{{- /* A new scaler is not ready until it has replaced the servers' Pods, so Helm waits for that, too. */ -}}
{{- $_ := set $annotations "ringmain/servers" (include (print .Template.BasePath "/servers-durable.yaml") . | sha256sum) -}}
{{- $sizes = include "ringmain.volume" . | fromJson -}}
{{- end -}}
# Adds servers at once, and removes them when all members report that their keys have left. Unlike a hook, it also works after Helm
# has been interrupted. Its Pod is ready when the pool has servers.count servers, so `helm upgrade --wait` waits for the move.
apiVersion: apps/v1
kind: Deployment
metadata: {{- $metadata }}
spec:
  replicas: 1
  # Two scalers with different counts would undo each other's work.
  strategy: {type: Recreate}
  # A move may take any time.
  progressDeadlineSeconds: 2147483647
  selector:
    matchLabels:
      {{- include "ringmain.labels" (list . "scaler") | nindent 6 }}
  template:
    metadata:
      {{- include "ringmain.podMetadata" (list . $values "scaler" dict $annotations) | nindent 6 }}
    spec:
      {{- include "ringmain.pod" (list . $values "scaler" 65532) | nindent 6 }}
      serviceAccountName: {{ $name }}-scaler
      containers:
        - name: scaler
          {{- include "ringmain.image" . | nindent 10 }}
          args:
            - scale
            - main
            - --statefulset={{ $name }}-redis
            - --servers={{ int .Values.servers.count }}
            {{- if $durable }}
            - --copies=a,b
            {{- end }}
            - --members={{ include "ringmain.members" (list . 9381) }}
            - --probe-address=:9381
          env:
            - {name: RINGMAIN_SECRET, value: {{ include "ringmain.secret" . | quote }}}
            - {name: RINGMAIN_RECORD_SECRET, value: {{ $name }}-scaler}
            {{- if $sizes.size }}
            - {name: RINGMAIN_VOLUME_SIZE, value: {{ quote $sizes.size }}}
            {{- end }}
          ports:
            - {name: probes, containerPort: 9381}
          readinessProbe: {httpGet: {path: /readyz, port: probes}, periodSeconds: 2, timeoutSeconds: 2}
          resources: {{ include "ringmain.smallResources" . }}
---
# The members ask the scaler where the Pods run, also while it waits for something.
apiVersion: v1
kind: Service
metadata: {{- $metadata }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "ringmain.labels" (list . "scaler") | nindent 4 }}
  ports:
    - {name: probes, port: 9381, targetPort: probes}
---
# The scaler notes here which passwords the servers have, so that it can log in after the other Secret has changed.
apiVersion: v1
kind: Secret
metadata: {{- $metadata }}
type: Opaque
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- $metadata }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [{{ join ", " $sets }}]
    verbs: [get, patch]
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ include "ringmain.secret" . | quote }}], verbs: [get]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ $name }}-scaler], verbs: [get, patch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
  {{- if $durable }}
  {{- $pods := list }}
  {{- range $set := $sets }}
  {{- range until (int $.Values.servers.count) }}
  {{- $pods = append $pods (printf "%s-%d" $set .) }}
  {{- end }}
  {{- end }}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: {{ toJson $sets }}, verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [get]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
  {{- if $sizes.size }}
  {{- $claims := list }}
  {{- range $pods }}
  {{- $claims = append $claims (print "data-" .) }}
  {{- end }}
  - {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: {{ toJson $claims }}, verbs: [get, patch]}
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-scaler}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-scaler, namespace: {{ quote .Release.Namespace }}}
{{- end }}

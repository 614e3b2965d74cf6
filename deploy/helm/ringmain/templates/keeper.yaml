{{- if include "ringmain.hasQuorum" . -}}
{{- $name := include "ringmain.name" . -}}
{{- $metadata := include "ringmain.metadata" (list . "-keeper" "keeper") | nindent 2 -}}
{{- $values := merge (pick .Values.members "nodeSelector" "tolerations") (.Values.scaler | default dict) -}}
{{- /* A new keeper is not ready until the servers vote with the new patterns, so Helm waits for that. */ -}}
{{- $annotations := dict "ringmain/quorum" (print (include "ringmain.quorumConfig" .) (include "ringmain.databases" .) | sha256sum) -}}
# Initialises the quorum once, and gives its servers new patterns and passwords. A template cannot tell whether a quorum is new, and a hook
# would only run after `helm install --wait`. The keeper creates its record itself, so no uninstall, rollback or sync removes it.
apiVersion: apps/v1
kind: Deployment
metadata: {{- $metadata }}
spec:
  replicas: 1
  # Two keepers with different patterns would undo each other's work.
  strategy: {type: Recreate}
  # It may wait for the longest lock, or for an operator.
  progressDeadlineSeconds: 2147483647
  selector:
    matchLabels:
      {{- include "ringmain.labels" (list . "keeper") | nindent 6 }}
  template:
    metadata:
      {{- include "ringmain.podMetadata" (list . $values "keeper" dict $annotations) | nindent 6 }}
    spec:
      {{- include "ringmain.pod" (list . $values "keeper" 65532) | nindent 6 }}
      serviceAccountName: {{ $name }}-keeper
      containers:
        - name: keeper
          {{- include "ringmain.image" . | nindent 10 }}
          args: [keep, safe, --name={{ $name }}, --secret={{ include "ringmain.secret" . }}, --config=/etc/ringmain/sidecar.yaml, "--probe-address=:9381"]
          ports:
            - {name: probes, containerPort: 9381}
          readinessProbe: {httpGet: {path: /readyz, port: probes}, periodSeconds: 2, timeoutSeconds: 2}
          resources: {{ include "ringmain.smallResources" . }}
          volumeMounts:
            - {name: ringmain-config, mountPath: /etc/ringmain, readOnly: true}
            - {name: ringmain-secrets, mountPath: /run/secrets/ringmain, readOnly: true}
      volumes:
        {{- include "ringmain.volumes" (list . "sidecar") | nindent 8 }}
---
# The keeper notes here which passwords the servers have, so that it can log in after the other Secret has changed.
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
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ include "ringmain.secret" . | quote }}], verbs: [get]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ $name }}-keeper], verbs: [get, patch]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-quorum-record], verbs: [get, patch]}
  # Kubernetes cannot limit a POST to one name.
  - {apiGroups: [""], resources: [configmaps], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-keeper}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-keeper, namespace: {{ quote .Release.Namespace }}}
{{- end }}

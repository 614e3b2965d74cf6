{{- $role := ternary "member" "follower" (not (or .Values.followers.replicas .Values.followers.perNode)) -}}
{{- $values := .Values.service -}}
{{- $type := $values.type -}}
{{- $knowsDistribution := semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version -}}
{{- $annotations := deepCopy ($values.annotations | default dict) -}}
{{- if and .Values.servers.zones (not $knowsDistribution) -}}
{{- $_ := merge $annotations (dict "service.kubernetes.io/topology-mode" "Auto") -}}
{{- end -}}
{{- $metadata := include "ringmain.metadata" (list . "" $role $annotations) | fromYaml -}}
{{- $_ := mergeOverwrite $metadata.labels (include "ringmain.ownLabels" (list "service.labels" $values.labels) | fromYaml) -}}
{{- $external := list "NodePort" "LoadBalancer" -}}
{{- $needs := dict "nodePort" $external "externalTrafficPolicy" $external "loadBalancerClass" (list "LoadBalancer") "loadBalancerSourceRanges" (list "LoadBalancer") -}}
{{- range $key, $types := $needs -}}
{{- if and (get $values $key) (not (has $type $types)) -}}
{{- fail (printf "service.%s is not for the type %s: set service.type to %s, or remove it" $key $type (join " or " $types)) -}}
{{- end -}}
{{- end -}}
apiVersion: v1
kind: Service
metadata:
  {{- toYaml $metadata | nindent 2 }}
spec:
  {{- /* Without a value, a type that was set by hand stays. */}}
  {{- if ne $type "ClusterIP" }}
  type: {{ $type }}
  {{- end }}
  {{- range $key := list "externalTrafficPolicy" "loadBalancerClass" "loadBalancerSourceRanges" }}
  {{- with get $values $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- if and .Values.servers.zones $knowsDistribution }}
  trafficDistribution: PreferClose
  {{- end }}
  ipFamilyPolicy: PreferDualStack
  internalTrafficPolicy: {{ ternary "Local" "Cluster" .Values.followers.perNode }}
  selector:
    {{- include "ringmain.labels" (list . $role) | nindent 4 }}
  ports:
    - {name: redis, port: {{ int $values.port }}, targetPort: redis{{ with $values.nodePort }}, nodePort: {{ int . }}{{ end }}}

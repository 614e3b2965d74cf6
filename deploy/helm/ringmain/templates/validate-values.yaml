{{- /*
`helm upgrade --reuse-values` replaces values.yaml with that of the chart that was first installed, and null deletes a default. Without these
values, other templates would render wrong objects, or fail obscurely. Helm renders in reverse order of the names, so this file comes first.
*/ -}}
{{- $needed := `setup service.type service.port servers.program servers.startDelaySeconds servers.replicaBuffer
  backup.schedule backup.keep backup.volume.size quorum.locks quorum.counters quorum.count quorum.tlsStep quorum.maxmemory
  quorum.resources.requests.memory quorum.resources.limits.memory quorum.volume.size quorum.volume.storageClass` -}}
{{- $missing := list -}}
{{- range $path := regexFindAll `\S+` $needed -1 -}}
{{- $value := $.Values.AsMap -}}
{{- range splitList "." $path }}{{ $value = ternary $value dict (kindIs "map" $value) | pluck . | first }}{{ end -}}
{{- if kindIs "invalid" $value }}{{ $missing = append $missing $path }}{{ end -}}
{{- end -}}
{{- with $missing -}}
{{- fail (printf "the release lacks values of this chart: upgrade with --reset-then-reuse-values instead of --reuse-values, and set none of these to null: %s" (join ", " .)) -}}
{{- end -}}

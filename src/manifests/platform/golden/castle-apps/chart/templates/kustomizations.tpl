{{- $folders := dict }}
{{- range $path, $_ := .Subcharts.apps.Files }}
  {{- if regexMatch "^[^./][^/]*/" $path }}
    {{- $_ := set $folders (splitList "/" $path | first) true }}
  {{- end }}
{{- end }}
{{- range $folder, $_ := $folders }}
  {{- $name := $folder }}
  {{- if not (regexMatch "^[a-z0-9]([-a-z0-9]{0,48}[a-z0-9])?$" $folder) }}
    {{- $slug := regexReplaceAll "[^a-z0-9]+" (lower $folder) "-" | trunc 40 }}
    {{- $name = printf "%s-%s" $slug (sha256sum $folder | trunc 8) }}
  {{- end }}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: app-{{ $name }}
  namespace: {{ $.Release.Namespace }}
  annotations:
    castle.dev/app: {{ toJson $folder }}
spec: {{ set (deepCopy $.Values.spec) "path" (printf "%s/%s" $.Values.spec.path $folder) | toJson }}
{{- end }}

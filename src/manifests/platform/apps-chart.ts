import { appKustomization, APPS, RESERVED_FOLDERS } from "./app-names.ts";
import { APP_ANNOTATION } from "../../formats/kubernetes-keys.ts";

/**
 * The chart that creates a Kustomization for each folder in PATH/apps (docs/concepts/decisions/a-kustomization-for-each-app.md).
 * That folder is its subchart, because Helm stores no files of a subchart in a release, which is limited to 1 MiB.
 */
export const appsChart: Readonly<Record<string, string>> = {
  "chart/Chart.yaml": `apiVersion: v2
name: ${APPS}
description: Creates a Flux Kustomization for each application's folder.
version: 1.0.0
dependencies:
  - { name: apps, version: "*", repository: "file://../../../apps" }
`,
  "chart/templates/kustomizations.tpl": `{{- $folders := dict }}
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
  name: ${appKustomization("{{ $name }}")}
  namespace: {{ $.Release.Namespace }}
  annotations:
    ${APP_ANNOTATION}: {{ toJson $folder }}
spec: {{ set (deepCopy $.Values.spec) "path" (printf "%s/%s" $.Values.spec.path $folder) | toJson }}
{{- end }}
`,
};

/** The generated file with the chart's HelmRelease. */
export const FOLDERS_FILE = "folders.yaml";

/** Marks PATH/apps as a folder of applications. */
export const APPS_MARKER = "Chart.yaml";

/** The first files of PATH/apps. */
export const appsScaffolds: Readonly<Record<string, string>> = {
  [APPS_MARKER]: `# Each folder here is an application of yours: plain manifests, a Kustomize folder, or a HelmRelease.
# Push a new folder, and Flux deploys it. Delete or rename a folder, and Flux deletes its objects, volumes included.
#
# Keep this file: Flux needs it to list the folders. Your files are not treated as templates.
apiVersion: v2
name: apps
version: 1.0.0
type: library
`,
  ".helmignore": `# Folders that are not applications, such as a shared Kustomize base. Listing an application here deletes it.
${RESERVED_FOLDERS.map((name) => `/${name}/\n`).join("")}`,
};

import type { Castle } from "../../spec/castle.ts";
import { appsFolder, hasAppsFolder } from "./app-names.ts";
import { appsScaffolds } from "./apps-chart.ts";
import { listComponents } from "./components.ts";
import { overridesFolder } from "./flux-sync.ts";

/**
 * The initial override files. They belong to the user, so they are written only if missing.
 * @returns path in the repository → text; nothing without gitops
 */
export function renderOverrides(castle: Castle, isFluxKept = false): ReadonlyMap<string, string> {
  const { gitops } = castle;
  if (gitops === undefined) return new Map();
  const apps = hasAppsFolder(gitops) ? Object.entries(appsScaffolds) : [];
  return new Map([
    ...listComponents(castle, isFluxKept).map(
      (name) => [`${overridesFolder(gitops)}/${name}/kustomization.yaml`, renderScaffold(name)] as const,
    ),
    ...apps.map(([name, text]) => [`${appsFolder(gitops)}/${name}`, text] as const),
  ]);
}

/** Keep the empty list: kustomize rejects an empty file. */
export function renderScaffold(component: string): string {
  return `# Yours: castle wrote this file once and does not touch it again. Patches here change what castle generates
# for ${component}; more resources may be listed as well. For example:
#
#   patches:
#     - target: { kind: Deployment, name: NAME }
#       patch: |
#         - { op: replace, path: /spec/replicas, value: 3 }
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches: []
`;
}

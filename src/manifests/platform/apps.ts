import type { Castle, GitopsSettings } from "../../spec/castle.ts";
import { minorOf } from "../../spec/versions.ts";
import { sha256 } from "../../support/sha256.ts";
import { buildPolicy } from "../../clients/kubernetes/model/admission.ts";
import { APPS, appsFolder, hasAppsFolder, listTrees } from "./app-names.ts";
import { appsChart, FOLDERS_FILE } from "./apps-chart.ts";
import type { Descriptor } from "./component.ts";
import { FLUX_NAMESPACE } from "./flux-controller.ts";
import { listExtraControllers } from "./flux-extras.ts";
import { generatedFolder, nameRoot, SOPS_SECRET, SYNC_NAME } from "./flux-sync.ts";
import { labels } from "./labels.ts";
import type { Manifest } from "./manifest.ts";

/** Starts the user's applications. It is healthy when their Flux objects exist, whatever state these are in. */
export const apps: Descriptor = {
  isEnabled: () => true,
  dependsOn: ["castle-helm", "metallb", "traefik", "cert-manager"],
  optionalWorkloads: [APPS],
  images: {},
  render({ castle, context }) {
    const { gitops } = castle;
    if (gitops === undefined) return { files: {} };
    const hasFolder = hasAppsFolder(gitops);
    const controllers = [
      "source-controller",
      "kustomize-controller",
      "helm-controller",
      ...listExtraControllers(castle),
    ].filter((name) => context.keptControllers?.[name] === undefined);
    const trees = listTrees(gitops)
      .filter((path) => context.keptFlux?.trees.includes(path) !== true)
      .map((path) => renderTree(path, controllers));
    return {
      files: {
        "ownership.yaml": renderOwnershipPolicy(castle, nameRoot(context.keptFlux !== undefined)),
        ...(hasFolder ? { [FOLDERS_FILE]: [renderFolders(gitops)] } : {}),
        ...(trees.length === 0 ? {} : { [TREES_FILE]: trees }),
      },
      extraFiles: hasFolder ? appsChart : {},
    };
  },
};

/** The generated file with the Kustomizations of the user's trees. */
export const TREES_FILE = "trees.yaml";

const sourceRef = { kind: "GitRepository", name: APPS };

/** Without `wait`, a broken application occupies no worker. One that needs another's definitions succeeds at a retry. */
function renderSpec(path: string) {
  return {
    decryption: { provider: "sops", secretRef: { name: SOPS_SECRET } },
    interval: "5m",
    path: `./${path}`,
    prune: true,
    retryInterval: "15s",
    sourceRef,
    timeout: "3m",
  };
}

function renderFolders(gitops: GitopsSettings): Manifest {
  // A rollback or an uninstallation after a failure would delete applications. `crds` may be the name of one.
  const action = {
    crds: "Skip",
    disableWait: true,
    strategy: { name: "RetryOnFailure", retryInterval: "10s" },
  };
  const chart = `./${generatedFolder(gitops)}/${APPS}/chart`;
  return {
    apiVersion: "helm.toolkit.fluxcd.io/v2",
    kind: "HelmRelease",
    metadata: { name: APPS, namespace: FLUX_NAMESPACE, labels: labels(APPS, APPS) },
    spec: {
      chart: { spec: { chart, reconcileStrategy: "Revision", sourceRef } },
      driftDetection: { mode: "enabled" },
      install: action,
      interval: "1m",
      maxHistory: 2,
      upgrade: action,
      values: { spec: renderSpec(appsFolder(gitops)) },
    },
  };
}

/** @param controllers those that castle installs */
function renderTree(path: string, controllers: readonly string[]): Manifest {
  const slug = path.toLowerCase().replaceAll(/[^a-z0-9]+/g, "-");
  const name = `tree-${slug.slice(-40)}-${sha256(path).slice(0, 6)}`;
  const webhooks = controllers.includes("notification-controller") ? "|webhooks" : "";
  const ofFlux = "app.kubernetes.io/part-of=flux";
  // Objects that `flux bootstrap` wrote into the tree and that castle installs itself.
  const bootstrapped = [
    { kind: "(Namespace|GitRepository|Kustomization)", name: SYNC_NAME },
    { kind: "NetworkPolicy", name: `allow-(egress|scraping${webhooks})`, labelSelector: ofFlux },
    { labelSelector: `${ofFlux},app.kubernetes.io/component in (${controllers.join(",")})` },
  ];
  const patch = "$patch: delete\napiVersion: v1\nkind: Any\nmetadata: { name: any }\n";
  return {
    apiVersion: "kustomize.toolkit.fluxcd.io/v1",
    kind: "Kustomization",
    metadata: { name, namespace: FLUX_NAMESPACE },
    spec: {
      ...renderSpec(path),
      // An edit of `gitops.apps` deletes nothing.
      deletionPolicy: "Orphan",
      patches: bootstrapped.map((target) => ({ patch, target })),
    },
  };
}

/**
 * Flux lets any Kustomization take over an object of the same name, and later prune it. A user's Kustomization called
 * `traefik` would delete the ingress; with this policy it fails instead.
 */
function renderOwnershipPolicy({ kubernetes }: Castle, root: string): readonly Manifest[] {
  if (minorOf(kubernetes.version) < 30) return [];
  const metadata = { name: "castle-ownership", labels: labels(APPS, APPS) };
  const spec = {
    failurePolicy: "Ignore",
    matchConstraints: {
      objectSelector: { matchLabels: { "app.kubernetes.io/part-of": "castle" } },
      resourceRules: [
        {
          apiGroups: ["", "kustomize.toolkit.fluxcd.io", "source.toolkit.fluxcd.io"],
          apiVersions: ["*"],
          operations: ["UPDATE"],
          resources: ["namespaces", "kustomizations", "gitrepositories"],
        },
      ],
    },
    variables: Object.entries({ before: "oldObject", after: "object" }).map(([name, object]) => ({
      name,
      expression: `${object}.metadata.?labels[?'kustomize.toolkit.fluxcd.io/name'].orValue('')`,
    })),
    validations: [
      {
        expression: `object.kind == 'Namespace' || variables.before != '${root}' || variables.after in ['', variables.before]`,
        message: "castle's platform uses this name in flux-system: rename your object",
      },
      {
        expression:
          "object.kind != 'Namespace' || variables.before == variables.after || !variables.after.matches('^(app|tree)-')",
        message:
          "this namespace belongs to castle's platform: remove the Namespace object from your manifests",
      },
    ],
  };
  return buildPolicy(metadata, spec);
}

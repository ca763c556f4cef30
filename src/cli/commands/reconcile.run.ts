import { withKubernetesApi } from "../../cluster/context/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { requireInfrastructure } from "../../cluster/context/infrastructure.ts";
import { closeManifests, openCastleManifests } from "../../cluster/context/manifests.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { reconcile, type Reconciled } from "../../cluster/platform/flux/reconcile.ts";
import type { Castle } from "../../spec/castle.ts";
import { formatElapsed } from "../../support/format.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { collectWarnings, createCommand, formatWarnings } from "../output.ts";
import { checkSecrets } from "../../cluster/context/current-secrets.ts";

interface ReconcileFlags extends FileFlags, OutputFlags {
  /** Milliseconds. */
  readonly timeout: number;
}

/** @throws CastleError platform/not-installed, lifecycle/not-raised, kubernetes/… */
export const reconcileCastle = createCommand(async (context, { file, timeout }: ReconcileFlags) => {
  const start = performance.now();
  const castleContext = await loadCastle(context, file);
  const { name, gitops } = castleContext.castle;
  if (gitops === undefined) {
    throw new CastleError("platform/not-installed", {
      message: `Cluster ${name} has no gitops section in castle.yaml, so nothing is applied from Git`,
      hint: "add gitops to castle.yaml, then: castle up",
    });
  }
  const { report, warnings } = collectWarnings(context.report);
  const reconciled = await applyPushed({ ...castleContext, report }, gitops, timeout);
  const { revision, components, unaffected, applied, suspended, removed } = reconciled;
  const milliseconds = Math.round(performance.now() - start);
  return {
    kind: "Reconciled",
    data: {
      castle: name,
      revision,
      components: [...components],
      unconcerned: [...unaffected],
      applied: [...applied],
      suspended: [...suspended],
      removed: [...removed],
      warnings,
      milliseconds,
    },
    text: [
      formatReconciled({ name, ...reconciled }, formatElapsed(milliseconds)),
      ...formatWarnings(warnings),
    ].join("\n"),
  };
});

async function applyPushed(
  context: CastleContext,
  gitops: NonNullable<Castle["gitops"]>,
  timeout: number,
): Promise<Reconciled> {
  const { castle, report, signal } = context;
  await checkSecrets(context, { needsNoNodes: true });
  const store = openSecretStore(context);
  const platform = (await requireInfrastructure(context)).platform();
  // Opened while the cluster is queried. `reconcile` works without the repository, so errors are ignored here.
  const manifests = openCastleManifests(context, { castle, gitops, store, platform });
  const repository = manifests.then((clone) => clone.repository);
  repository.catch(() => {});
  try {
    return await withKubernetesApi(context, store, (api) =>
      reconcile({ castle, report, timeout, signal }, api, repository),
    );
  } finally {
    await closeManifests(manifests);
  }
}

function formatReconciled(
  { name, revision, components, applied, suspended, removed }: Reconciled & { readonly name: string },
  time: string,
): string {
  const results = [
    ...(components.length === 0 ? [] : [`${components.join(", ")} applied`]),
    ...(removed.length === 0 ? [] : [`${removed.join(", ")} removed`]),
  ];
  return [
    results.length === 0
      ? `Cluster ${name} is reconciled after ${time}; ${revision} has nothing new`
      : `Cluster ${name} runs ${revision}: ${results.join("; ")} after ${time}`,
    ...(applied.length > components.length
      ? [`Applied again to revert any drift: ${applied.join(", ")}`]
      : []),
    ...(suspended.length === 0 ? [] : [`Suspended, so not applied: ${suspended.join(", ")}`]),
  ].join("\n");
}

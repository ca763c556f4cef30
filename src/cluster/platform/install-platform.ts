import { applyObjects } from "../../clients/kubernetes/apply.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { tryList } from "../../clients/kubernetes/model/read.ts";
import { hasLabServices } from "../../spec/lab.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { selectInterimFlux, startUserRoot } from "./flux/start-kept-flux.ts";
import { takeOverRoot } from "./flux/take-over.ts";
import { prepareLabAuthority } from "./lab-authority.ts";
import { runStep } from "../../support/journal/step.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { OPTIONAL_WORKLOAD } from "../../manifests/platform/labels.ts";
import { hasGrafana } from "../../manifests/platform/monitoring/monitoring.ts";
import { ingressAddress, hasExternalIngress } from "../../manifests/platform/pool.ts";
import { isMonitored, MONITORING_NAMESPACE } from "../../spec/monitoring.ts";
import type { PlatformEndpoints } from "../infrastructure/infrastructure.ts";
import { withApiRetry } from "../infrastructure/cluster-access.ts";
import {
  type AcmeAuthority,
  saveIssuedCertificates,
  restoreSavedCertificates,
} from "./certificates/saved-certificates.ts";
import { waitForCertificates } from "./certificates/wait-for-certificates.ts";
import { restorePullSecrets, buildFluxSecrets } from "./cluster-secrets.ts";
import {
  fetchDueSources,
  FluxWatcher,
  reconcileDependents,
  waitForKustomizations,
  waitForSources,
} from "./flux/flux-wait.ts";
import { holdFluxFolder, installFlux } from "./flux/install-flux.ts";
import { assertFoldersExist, readRunningFolders } from "./gitops/apps-folder.ts";
import type { PlatformRun } from "./platform-run.ts";
import type { PreparedPlatform } from "./prepare-platform.ts";
import { assertNotRetired } from "./retired-credentials.ts";
import { waitForPages } from "./wait-for-pages.ts";
import { waitForExternalAddress } from "./wait-for-address.ts";
import { waitForWorkloads } from "../../clients/kubernetes/unready-workloads.ts";
import { isRoot, SYNC_NAME } from "../../manifests/platform/flux-sync.ts";
import { siteNamespace } from "../../manifests/platform/site-names.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";

/** Milliseconds from the start of the run to each milestone. */
export interface PlatformResult {
  /** Flux runs all components at this revision. */
  readonly revision: string;
  /** Every site serves its page. */
  readonly pages: number;
  /** The address of each site for a browser on this machine, in the spec's order. */
  readonly urls: readonly string[];
}

/**
 * Installs Flux and waits until everything in Git is running: components, certificates, pages.
 * @param cluster `nodes` resolves once every node is Ready
 */
export async function installPlatform(
  run: PlatformRun,
  preparation: Promise<PreparedPlatform>,
  { api, nodes }: { readonly api: KubernetesApi; readonly nodes: Promise<unknown> },
  elapsed: () => number,
): Promise<PlatformResult> {
  const prepared = await preparation;
  const { manifests, endpoints, publication } = prepared;
  const { castle, report, store, signal, isRestore = false } = run;
  const tolerated = isRestore ? ["sites"] : [];
  const watcher = new FluxWatcher(api, signal, { nodes, tolerated });
  const certificates = await restoreCertificatesStep(run, api, endpoints);
  const { isNew, startComponents } = await runStep(report, { id: "flux", title: "Flux" }, async () => {
    const sites = (castle.sites ?? []).map(({ name }) => name);
    await withApiRetry(run, () => restorePullSecrets({ sites, store, signal }, api));
    await withApiRetry(run, () => watcher.retryPulls());
    const flux = await startFlux(run, api, prepared, nodes);
    // Then the other components' pods cannot start either, until Flux has replaced them.
    if (mayLackImages(run) && flux.installed > 0) tolerated.push(...manifests.components);
    return {
      ...flux,
      detail: flux.installed === 0 ? "already installed" : `${flux.installed} objects installed`,
    };
  });
  const source = { id: "source", title: "Repository fetched by Flux" };
  const { detail: revision } = await runStep(report, source, async () => {
    if (!isNew)
      await fetchDueSources(run, watcher, manifests.components, { ...publication, isRestored: isRestore });
    return { detail: await waitForSources(run, watcher, manifests.components, undefined) };
  }).catch(async (error: unknown) => {
    // This lets Flux continue automatically once the cause is fixed.
    await startComponents().catch(() => undefined);
    throw error;
  });
  await startComponents();
  const done = new AbortController();
  const until = AbortSignal.any([signal, done.signal]);
  const folder = holdFluxFolder(api, manifests.flux, until);
  // Upstream's kustomize-controller checks a dependency again only after 30 seconds.
  const dependents = manifests.start && reconcileDependents(watcher, until);
  const restored = isRestore
    ? nodes.then(() => waitAfterRestore(run, watcher, manifests.components))
    : undefined;
  const components = (restored ?? waitForKustomizations(run, watcher, manifests.components)).finally(() =>
    done.abort(),
  );
  const pages = waitForSites(run, watcher, certificates, { nodes, restored, components }).then(elapsed);
  await Promise.all([components.then(() => prepareLabAuthority(run, api)), pages, folder, dependents]);
  await startTree(run, api, prepared);
  await withApiRetry(run, () => reportOptionalWorkload(run, api));
  const urls = await run.infrastructure.siteUrls(castle.sites ?? [], ingressAddress(castle));
  return { revision, pages: await pages, urls };
}

/** A new lab serves only the current images, and the backup may be from an older castle. */
function mayLackImages({ castle, isRestore = false }: PlatformRun): boolean {
  return isRestore && hasLabServices(castle);
}

async function startFlux(
  run: PlatformRun,
  api: KubernetesApi,
  prepared: PreparedPlatform,
  nodes: Promise<unknown>,
) {
  const { flux: own, start, owner } = prepared.manifests;
  // A restore has the newest keys that the backup location knows, and must not stop for lack of others.
  if (run.isRestore !== true) await withApiRetry(run, () => assertNotRetired(run, api, prepared.access));
  const secrets = [...(await buildFluxSecrets(run, prepared.access)), ...prepared.secrets];
  const flux = [...(start === undefined ? [] : await selectInterimFlux(run, api, start)), ...own];
  if (owner.kind === "takeover") {
    // castle's GitRepository and Kustomization need them at once.
    await withApiRetry(run, () => applyObjects(api, secrets, { force: true, signal: run.signal }));
    await withApiRetry(run, () => takeOverRoot(run, api, flux));
  }
  const checkMove = () => checkAppsFollow(run, api, prepared);
  const result = await installFlux(
    run,
    api,
    { flux, secrets, mayLackImages: mayLackImages(run), checkMove },
    nodes,
  );
  return { ...result, isNew: result.installed === flux.length };
}

/** Last, because the tree restarts Flux when it replaces the controllers. */
async function startTree(
  run: PlatformRun,
  api: KubernetesApi,
  { manifests, access }: PreparedPlatform,
): Promise<void> {
  const { start } = manifests;
  if (start === undefined || !(await withApiRetry(run, () => startUserRoot(run, api, start, access.secret))))
    return;
  await runStep(run.report, { id: "own-root", title: "Your Flux tree started" }, async () => {});
}

/** The cluster may not have responded before the push, and another branch may have fewer applications. */
async function checkAppsFollow(
  { castle: { gitops }, signal }: PlatformRun,
  api: KubernetesApi,
  { repository, publication }: PreparedPlatform,
): Promise<void> {
  if (gitops === undefined) return;
  const paths = (await repository.entries(publication)).map(({ path }) => path);
  assertFoldersExist(gitops, paths, await readRunningFolders(api, signal));
}

async function waitForSites(
  run: PlatformRun,
  watcher: FluxWatcher,
  authority: AcmeAuthority,
  {
    nodes,
    restored,
    components,
  }: {
    readonly nodes: Promise<unknown>;
    readonly components: Promise<unknown>;
    readonly restored: Promise<boolean> | undefined;
  },
): Promise<void> {
  if (hasExternalIngress(run.castle) && (await components) !== false) {
    const step = { id: "ingress-address", title: "Ingress address from your load balancer" };
    const { incomplete } = await runStep(run.report, step, () => waitForExternalAddress(run, watcher.api));
    if (incomplete === true) return;
  }
  if (!hasCertificates(run.castle)) return;
  const pages = { id: "pages", title: "Pages over HTTPS" };
  if ((await restored) === false) {
    run.report({ type: "skipped", ...pages, reason: "some workloads are not running" });
    return;
  }
  await runStep(run.report, { id: "certificates", title: "Certificates" }, () =>
    waitForCertificates(run, watcher, () => saveIssuedCertificates(run, watcher.api, authority)),
  );
  await runStep(run.report, pages, () => waitForPages(run, watcher, authority, { nodes }));
}

function hasCertificates({ sites = [], ingress }: PlatformRun["castle"]): boolean {
  return sites.length > 0 && ingress?.tls !== undefined;
}

/** Restores saved certificates before Flux installs cert-manager, which would order new ones. */
async function restoreCertificatesStep(
  run: PlatformRun,
  api: KubernetesApi,
  endpoints: PlatformEndpoints,
): Promise<AcmeAuthority> {
  if (run.castle.ingress?.tls === undefined) return { acme: endpoints.acme };
  const step = { id: "kept-certificates", title: "Saved certificates" };
  return runStep(run.report, step, async () => {
    const { restored, acme } = await withApiRetry(run, () => restoreSavedCertificates(run, api, endpoints));
    const detail = restored.length === 0 ? "none to restore" : `restored ${restored.join(", ")}`;
    return { acme, detail };
  });
}

/** Warns if Grafana does not run. The cluster does not wait for it, because its image may be unavailable. */
export async function reportOptionalWorkload(
  { castle, report, signal }: Pick<PlatformRun, "castle" | "report" | "signal">,
  api: Pick<KubernetesApi, "call">,
): Promise<void> {
  if (!isMonitored(castle) || !hasGrafana(castle)) return;
  const labelSelector = `app.kubernetes.io/name=${OPTIONAL_WORKLOAD}`;
  const pods = await tryList(api, Pods, { namespace: MONITORING_NAMESPACE, labelSelector, signal });
  const containers = (pods ?? []).flatMap(({ status }) => status.containerStatuses);
  if (containers.some(({ ready }) => ready)) return;
  const { image = "its image", state } = containers[0] ?? {};
  const { reason, message } = state?.waiting ?? {};
  const why = [reason, message].filter((part) => part !== undefined && part !== "").join(": ");
  report({
    type: "warning",
    message: `Grafana is not running yet, but the cluster works without it: ${image}${why === "" ? " is starting" : `: ${why}`}`,
    hint: `castle kubectl -- -n ${MONITORING_NAMESPACE} describe pod -l ${labelSelector}`,
  });
}

/**
 * Waits for the components of a restored cluster. One that fails is only a warning, because the cause may be a workload
 * that cannot start, such as a site without its image or the user's admission webhook.
 * @returns whether all of them run
 */
async function waitAfterRestore(
  run: Pick<CastleRun, "castle" | "report" | "signal" | "timeout">,
  watcher: FluxWatcher,
  components: readonly string[],
): Promise<boolean> {
  const { castle, report, signal, timeout } = run;
  const waitFor = async (name: string) => {
    try {
      await waitForKustomizations(run, watcher, [name]);
      return true;
    } catch (error) {
      if (!isFailure(error) || !["kubernetes/not-ready", "platform/stalled"].includes(error.code))
        throw error;
      report({ type: "warning", message: error.message, hint: "after fixing the cause: castle up" });
      return false;
    }
  };
  // It defines the others.
  if (!(await waitFor(components.find(isRoot) ?? SYNC_NAME))) return false;
  const others = components.filter((name) => !isRoot(name) && name !== "sites");
  if ((await Promise.all(others.map(waitFor))).includes(false)) return false;
  if (!components.includes("sites")) return true;
  const namespaces = (castle.sites ?? []).map(({ name }) => siteNamespace(name));
  const { incomplete } = await runStep(report, { id: "site-pods", title: "Site pods" }, async () => {
    const unready = await withApiRetry(run, () =>
      waitForWorkloads(watcher.api, { namespaces, signal, timeout }),
    );
    const names = unready.map(({ namespace, name }) => `${namespace}/${name}`).join(", ");
    return { incomplete: unready.length > 0, detail: names === "" ? "ready" : `not ready: ${names}` };
  });
  return !incomplete && waitFor("sites");
}

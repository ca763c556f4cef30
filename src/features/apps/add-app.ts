import { listRoutes, type Route } from "../../cluster/platform/apps/addresses.ts";
import { type ClusterObjects, readClusterObjects } from "../../cluster/platform/apps/cluster-objects.ts";
import { describeApps } from "../../cluster/platform/apps/list-apps.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import { listUnreadyPods, retryFailedPulls } from "../../clients/kubernetes/unready-pods.ts";
import { siteIssuer } from "../../manifests/platform/issuers.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import { saveNewCertificates } from "../../cluster/platform/certificates/saved-certificates.ts";
import { announceHosts, renewLabAccounts } from "../../cluster/platform/lab-authority.ts";
import type { AppRun } from "./app-run.ts";
import { applyCommit, checkFlux, readResolvedVersion, refetchChart } from "./flux.ts";
import { commitFolder, type FolderState, isEdited, planFiles, readFolder } from "./folder.ts";
import { needsHairpin, selectHost, selectIssuer } from "./host.ts";
import { openLocalUrls } from "./local-urls.ts";
import {
  type Backend,
  type ChartSettings,
  type Files,
  findPin,
  INGRESS_FILE,
  ingressName,
  NAMESPACE_FILE,
  renderChartApp,
  renderImageApp,
  renderIngress,
  VOLUMES_FILE,
} from "./manifests.ts";
import { assertHostFree, assertNameFree, findOwned } from "./ownership.ts";
import { retryRejectedPods, selectPodSecurity } from "./pod-security.ts";
import { isInternalPort, isSecurePort, selectBackend } from "./ports.ts";
import { type AppVolume, assertClaimsKept, assertDefaultClass } from "./volumes.ts";
import { waitForAnswer } from "./wait-for-answer.ts";
import { diagnoseApp, waitUntilReady } from "./wait-for-workloads.ts";

interface Exposure {
  readonly host: string | undefined;
  readonly port: number | undefined;
}
type ChartRequest = Exposure & ChartSettings;
type ImageRequest = Exposure & {
  readonly image: string;
  readonly volumes: readonly AppVolume[];
  readonly findPort: () => Promise<number>;
};

export interface AddedApp {
  /** What this run wrote, or would write. */
  readonly files: Files;
  readonly commit?: string;
  readonly version?: string | undefined;
  /** Absent if it has no web page. */
  readonly url?: string;
  readonly localUrl?: string | undefined;
  readonly status?: number;
  /** HOST:PORT inside the cluster. */
  readonly services?: string[];
}

/**
 * Commits an application's manifests and waits until it responds. A second run continues where the first one stopped.
 * @throws CastleError app/…, gitops/…, kubernetes/…
 */
export async function addApp(run: AppRun, given: ChartRequest | ImageRequest): Promise<AddedApp> {
  const { api, castle, name, folder, signal } = run;
  const host = given.host === undefined ? undefined : selectHost(castle, name, given.host);
  await checkFlux(run);
  const [before, objects] = await Promise.all([readFolder(run), readClusterObjects(api, signal)]);
  await assertNameFree(run, objects);
  const request =
    "chart" in given ? { ...given, podSecurity: selectPodSecurity(run, given, before.files) } : given;
  if (host !== undefined) assertHostFree(run, objects, host);
  if ("image" in request) {
    assertClaimsKept(folder, before.files[VOLUMES_FILE], request.volumes);
    if (request.volumes.length > 0) await assertDefaultClass(run);
  }
  const wanted =
    "chart" in request ? planChart(name, request, before.files) : await planImage(run, request, objects);
  const files = planFiles(folder, before.files, wanted);
  const kept = Object.entries(before.files).flatMap(([file, text]) =>
    file in wanted && isEdited(text) ? file : [],
  );
  if (kept.length > 0)
    run.report({ type: "warning", message: `Your changes to ${kept.join(", ")} are kept` });
  await approveFiles(run, before, Object.keys(files));
  if (run.dryRun) return { files };

  const isNew = Object.keys(before.files).length === 0;
  const earlier = isNew ? [] : await retryFailures(run, request);
  if (host !== undefined) await announceHosts(run, objects, [host]);
  await renewLabAccounts(run, api);
  const message = `${isNew ? "Add" : "Update"} the application ${name}`;
  const commit = await deploy(run, before, files, { id: "app", message });
  if (!isNew && NAMESPACE_FILE in files) await retryRejectedPods(run);
  const ready = await waitUntilReady(run, earlier);
  const rest = "chart" in request ? await completeChart(run, { ...request, host }, ready.objects) : undefined;
  return {
    files: { ...files, ...rest?.files },
    commit: rest?.commit ?? commit,
    version: ready.version,
    ...(await visitApp(run, host, request.port)),
  };
}

/** @returns the failures that an earlier run has left */
async function retryFailures(run: AppRun, request: ChartRequest | ImageRequest) {
  const { api, name, signal } = run;
  const failures = await diagnoseApp(run);
  if ("chart" in request) await refetchChart(run, request.chart);
  await retryFailedPulls(api, await listUnreadyPods(api, signal, name), signal);
  return failures;
}

async function planImage(run: AppRun, request: ImageRequest, objects: ClusterObjects): Promise<Files> {
  const { image, host, port = await request.findPort() } = request;
  const isInternal = host === undefined && (isInternalPort(port) || run.castle.ingress === undefined);
  return {
    ...renderImageApp(run.name, image, port, request.volumes),
    ...(isInternal
      ? {}
      : planIngress(run, objects, host, { service: run.name, port, secure: isSecurePort(port) })),
  };
}

/** Keeps the version that an earlier run pinned for the same chart, so that new values upgrade nothing. */
function planChart(name: string, request: ChartRequest, existing: Files): Files {
  const { kind, url, chart, version } = request.chart;
  const lines = [
    `url: ${url}`,
    ...{ oci: [], local: [], helm: [`chart: ${chart}`], git: [`branch: ${version ?? "main"}`] }[kind],
  ];
  const text = Object.values(existing).join("").replaceAll('"', "");
  const isSameChart = lines.every((line) => text.includes(` ${line}\n`));
  return renderChartApp(name, request, isSameChart ? findPin(existing) : undefined);
}

function planIngress(
  run: AppRun,
  objects: ClusterObjects,
  given: string | undefined,
  backend: Backend,
): Files {
  const { castle, name, report } = run;
  const host = selectHost(castle, name, given);
  assertHostFree(run, objects, host);
  if (needsHairpin(castle, host)) {
    report({
      type: "warning",
      message: `The certificate requires ${host} to reach ${ingressAddress(castle)} on port 80, including from inside the cluster`,
      hint: `if your router has no hairpin NAT, add ${host} to ingress.hosts, then: castle up`,
    });
  }
  return renderIngress(name, host, backend, selectIssuer(castle, host));
}

/** Commits the values that are known only after installation: the chart's version, and the Service for an Ingress. */
async function completeChart(run: AppRun, request: ChartRequest, objects: ClusterObjects) {
  const { name, folder } = run;
  const [before, pin] = await Promise.all([readFolder(run), readResolvedVersion(run, request.chart)]);
  const pinned = Object.entries(renderChartApp(name, request, pin)).filter(
    ([file]) => !isEdited(before.files[file] ?? ""),
  );
  let ingress: Files = {};
  let refusal: unknown;
  try {
    const planned = planFiles(folder, before.files, planChartIngress(run, request, objects));
    if (Object.keys(planned).length > 0) await approveFiles(run, before, Object.keys(planned));
    ingress = planned;
  } catch (error) {
    // The version is pinned even so: Flux would otherwise install each new one.
    refusal = error;
  }
  const files = { ...planFiles(folder, before.files, Object.fromEntries(pinned)), ...ingress };
  if (pin !== undefined && findPin({ ...before.files, ...files }) === undefined) {
    run.report({
      type: "warning",
      message: `Flux resolved the chart to ${pin}`,
      hint: `check that your files in ${folder} pin it`,
    });
  }
  const message = INGRESS_FILE in files ? `Serve the application ${name}` : `Pin the chart of ${name}`;
  const commit =
    Object.keys(files).length === 0 ? undefined : await deploy(run, before, files, { id: "chart", message });
  if (refusal !== undefined) throw refusal;
  return { files, commit };
}

function planChartIngress(run: AppRun, { host, port }: Exposure, objects: ClusterObjects): Files {
  const { routes, services, addresses } = findEndpoints(run, objects);
  const isServed = (route: Route) =>
    (host === undefined || route.host === host) &&
    (port === undefined || route.metadata.name !== ingressName(run.name));
  if (run.castle.ingress === undefined || routes.some(isServed)) return {};
  const backend = selectBackend(services, port);
  if (backend !== undefined) return planIngress(run, objects, host, backend);
  if (host === undefined && port === undefined) return {};
  throw new CastleError("command/usage", {
    message: `${run.name} is installed, but has no Service with ${port === undefined ? "a web port" : `port ${port}`}; it has ${addresses.join(", ") || "none"}`,
    hint: "run the command with the --port of one of them, or without --host and --port",
  });
}

function findEndpoints({ castle, name }: AppRun, objects: ClusterObjects) {
  const { isOwn } = findOwned(objects, name);
  const services = objects.services.filter((one) => isOwn(one) && one.metadata.namespace === name);
  return {
    routes: listRoutes(objects, castle).filter((route) => isOwn(route) && !route.host.includes("*")),
    services,
    addresses: services.flatMap(({ metadata, spec }) =>
      spec.ports.map(({ port }) => `${metadata.name}.${name}.svc:${port}`),
    ),
  };
}

function approveFiles(run: AppRun, before: FolderState, files: readonly string[]): Promise<void> {
  const replaced = files.filter((file) => file in before.files);
  const question = `replace ${replaced.join(", ")} of the existing application ${run.name}`;
  return run.approve(
    files.length === 0 ? [] : [{ kind: "commit" }],
    replaced.length === 0 ? undefined : question,
  );
}

async function deploy(
  run: AppRun,
  before: FolderState,
  files: Files,
  { id, message }: { readonly id: string; readonly message: string },
): Promise<string> {
  const { commit } = await runStep(run.report, { id: `${id}-commit`, title: "Committed" }, async () => ({
    commit: await commitFolder(run, before, files, message),
    detail: Object.keys(files).join(", ") || "no changes",
  }));
  await applyCommit(run, commit, `${id}-apply`);
  return commit;
}

/** Waits for the application's page if it has one, and saves its certificate for a rebuild. */
async function visitApp(
  run: AppRun,
  host: string | undefined,
  port: number | undefined,
): Promise<Omit<AddedApp, "files">> {
  const { api, castle, infrastructure, store, signal } = run;
  const objects = await readClusterObjects(api, signal);
  const { routes, services, addresses } = findEndpoints(run, objects);
  const route = routes.find((one) => one.host === host) ?? routes[0];
  if (route === undefined) return { services: addresses };
  const { url } = route;
  await announceHosts(run, objects);
  const backend = selectBackend(services, port) ?? selectBackend(services, services[0]?.spec.ports[0]?.port);
  const status = await waitForAnswer(run, route, backend);
  const issuer = siteIssuer(castle, undefined)?.name;
  if (issuer !== undefined) {
    const { sites = [] } = castle;
    await saveNewCertificates({
      api,
      store,
      sites,
      issuer,
      now: run.now(),
      roots: infrastructure.roots,
      signal,
    });
  }
  const localUrls = await openLocalUrls(castle, infrastructure, describeApps(objects, castle));
  return { url, localUrl: localUrls.get(url), status, services: addresses };
}

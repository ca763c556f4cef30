import { dirname, resolve } from "node:path";
import { readFile } from "node:fs/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { type ImageName, parseImageName, registryEndpoint } from "../../clients/registry/image-name.ts";
import { openRegistry } from "../../clients/registry/open-registry.ts";
import { RegistryClient } from "../../clients/registry/registry-client.ts";
import { findCredentials } from "../../clients/registry/registry-credentials.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { currentEntries } from "../../clients/kubernetes/kubeconfig.ts";
import { savePullLogin } from "../../cluster/platform/cluster-secrets.ts";
import { FLUX_NAMESPACE } from "../../manifests/platform/flux-controller.ts";
import { generatedFolder, overridesFolder } from "../../manifests/platform/flux-sync.ts";
import { platformImages } from "../../manifests/platform/components.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import { siteNamespace } from "../../manifests/platform/site-names.ts";
import { siteTrust } from "../../manifests/platform/site-trust.ts";
import type { Delivery } from "./delivery/delivery.ts";
import { createAncestryQuery } from "./delivery/live-release.ts";
import type { PullAccess } from "./delivery/pull-access.ts";
import { createWebEndpoint } from "./delivery/site-endpoint.ts";
import type { PublishHost, PublishTarget, SiteSource } from "./publish-site.ts";
import type { Castle, Site } from "../../spec/castle.ts";
import { hasLabServices } from "../../spec/lab.ts";
import type { Publication } from "../../spec/publication.ts";
import { decodeText } from "../../support/decode-text.ts";
import { Secret } from "../../support/secret.ts";
import { tryCall } from "../../support/try-call.ts";
import { prepareAccessFile } from "../../cluster/secrets/access.ts";
import {
  type CastleContext,
  type HostContext,
  publishCacheFolder,
  type SpecFile,
} from "../../cluster/context/context.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import {
  closeManifests,
  type ManifestsOptions,
  openCastleManifests,
  openManifests,
} from "../../cluster/context/manifests.ts";
import { nodeArchitecture } from "../../cluster/context/node-architecture.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { readSiteFile, readSpecFile } from "../../cluster/config/spec-file.ts";
import { checkSecrets } from "../../cluster/secrets/current-secrets.ts";

/** A login file with an account that may only pull. Without it, nodes get the login that pushes. */
const PULL_AUTH_FILE_VARIABLE = "CASTLE_PULL_AUTH_FILE";
/** Attempts to find out whether an image is public: the answer is not worth a long wait. */
const MAX_ANONYMOUS_ATTEMPTS = 3;

/** A site, and the file that names it: a cluster's spec, or a file with only gitops and sites. */
export interface FoundSite extends SiteSource {
  readonly from: { readonly spec: SpecFile } | { readonly gitops: Publication["gitops"] };
}

/** @throws CastleError publish/no-site, spec/… */
export async function findSite(
  context: HostContext,
  file: string,
  name: string | undefined,
): Promise<FoundSite> {
  const publication = await readSiteFile(context, file);
  if (publication === undefined) {
    const spec = await readSpecFile(context, file);
    const site = selectSite(spec.castle.sites ?? [], name, file);
    return { site, folder: resolve(spec.folder, site.source), from: { spec } };
  }
  const { gitops, sites } = publication;
  const site = selectSite(sites, name, file);
  return { site, folder: resolve(dirname(resolve(context.cwd, file)), site.source), from: { gitops } };
}

/** @throws CastleError publish/no-site */
export function selectSite(sites: readonly Site[], wanted: string | undefined, file: string): Site {
  const [only, ...others] = sites;
  const found =
    wanted === undefined && others.length === 0 ? only : sites.find(({ name }) => name === wanted);
  if (found !== undefined) return found;
  const names = sites.map(({ name }) => name).join(", ");
  throw new CastleError("publish/no-site", {
    message:
      sites.length === 0
        ? `${file} has no site`
        : wanted === undefined
          ? `${file} has several sites, and none was specified: ${names}`
          : `${file} has no site ${wanted}; it has ${names}`,
    hint: sites.length === 0 ? "add one under sites" : "specify the site: castle publish SITE",
  });
}

export interface TargetOptions extends ManifestsOptions {
  /** Milliseconds that the rollout may take. */
  readonly timeout: number;
}

/** Opens the registry, the manifests and the cluster of a site. @throws CastleError lifecycle/not-raised … */
export async function openTarget(
  context: HostContext,
  found: FoundSite,
  options: TargetOptions,
): Promise<PublishTarget> {
  const { site, folder, from } = found;
  const { env, now, report, signal } = context;
  const common: CommonDelivery = {
    site,
    image: parseImageName(site.image),
    ancestry: createAncestryQuery({ folder, environment: env, signal }),
    report,
    now,
    timeout: options.timeout,
    signal,
  };
  return "spec" in from
    ? openCastleTarget({ ...context, ...from.spec }, site, common, options)
    : openStandaloneTarget(context, from.gitops, common, options);
}

type CommonDelivery = Pick<Delivery, "site" | "image" | "ancestry" | "report" | "now" | "timeout" | "signal">;

async function openCastleTarget(
  context: CastleContext,
  site: Site,
  common: CommonDelivery,
  { fetchTip = false }: TargetOptions,
): Promise<PublishTarget> {
  const { castle, signal } = context;
  const { gitops, sites = [] } = castle;
  if (gitops === undefined) {
    throw new CastleError("platform/not-installed", {
      message: `Cluster ${castle.name} has no gitops section in castle.yaml, so it cannot run sites`,
      hint: "add gitops to castle.yaml, then: castle up",
    });
  }
  await checkSecrets(context, { needsNoNodes: true });
  const store = openSecretStore(context);
  const infrastructure = await requireInfrastructure(context);
  const ingress = castle.ingress === undefined ? undefined : ingressAddress(castle);
  const secure = castle.ingress?.tls !== undefined;
  const platform = infrastructure.platform();
  const manifests = openCastleManifests(context, { castle, gitops, store, platform, fetchTip });
  try {
    const [endpoints, { repository, tip }, kubeconfig, urls, at] = await Promise.all([
      platform,
      manifests,
      prepareAccessFile(context, "kubeconfig", { store, infrastructure }),
      infrastructure.siteUrls(sites, ingress),
      ingress === undefined ? undefined : infrastructure.reach(ingress, secure ? 443 : 80),
    ]);
    const { registry: own, acme } = endpoints;
    const { placeholder } = platformImages(castle);
    const namespace = siteNamespace(site.name);
    const trust = siteTrust(castle, acme?.roots);
    const api = new KubernetesApi(kubeconfig.content);
    return {
      ...common,
      ...(own === undefined
        ? openSiteRegistry(context, common.image, (login) => savePullLogin(store, site.name, login))
        : {
            registry: new RegistryClient({ endpoint: `http://${own.host}:${own.port}`, signal }),
            pull: undefined,
          }),
      manifests: {
        repository,
        folder: gitops.path,
        siteFolders: [`${generatedFolder(gitops)}/sites`, `${overridesFolder(gitops)}/sites`],
        isPlaceholder: ({ name, object }) =>
          placeholder.startsWith(`${name}:`) && object?.namespace === namespace,
      },
      // Not flux-system, which may be the user's own, with another address.
      cluster: { api, source: { namespace: FLUX_NAMESPACE, name: "sites" } },
      endpoints: at === undefined ? [] : [createWebEndpoint({ host: site.host, secure, at, ...trust })],
      url: urls[sites.indexOf(site)],
      tip,
      close: () => {
        api.close();
        return closeManifests(manifests);
      },
    };
  } catch (error) {
    await closeManifests(manifests);
    throw error;
  }
}

async function openStandaloneTarget(
  context: HostContext,
  gitops: Publication["gitops"],
  common: CommonDelivery,
  { fetchTip = false }: TargetOptions,
): Promise<PublishTarget> {
  const { host } = common.site;
  const kubeconfig = await findConfiguredKubeconfig(context);
  const api = kubeconfig === undefined ? undefined : new KubernetesApi(await kubeconfig(), kubeconfig);
  const access = {
    url: gitops.repository,
    branch: gitops.branch,
    credentials: gitops.ca === undefined ? undefined : ({ kind: "authority", authority: gitops.ca } as const),
    email: `castle@${host}`,
  };
  const manifests = await openManifests(context, access, { fetchTip });
  return {
    ...common,
    ...openSiteRegistry(context, common.image, undefined),
    manifests: {
      repository: manifests.repository,
      ...(gitops.path === undefined ? {} : { folder: gitops.path }),
    },
    cluster: api === undefined ? undefined : { api },
    // The file does not say whether the ingress has certificates, so both are tried, as a browser does.
    endpoints: [true, false].map((secure) => createWebEndpoint({ host, secure })),
    url: undefined,
    tip: manifests.tip,
    close: () => {
      api?.close();
      return manifests.close();
    },
  };
}

/** The registry of a site's image, and the login that nodes may get to pull it. */
function openSiteRegistry(
  { env, insecureRegistries: insecure = [], signal }: HostContext,
  image: ImageName,
  save: PullAccess["save"],
): Pick<Delivery, "registry" | "pull"> {
  const file = env[PULL_AUTH_FILE_VARIABLE];
  const environment = file === undefined || file === "" ? env : { ...env, REGISTRY_AUTH_FILE: file };
  const endpoint = registryEndpoint(image.registry, insecure.includes(image.registry) || undefined);
  return {
    registry: openRegistry(image, { environment: env, insecure, signal }),
    pull: {
      login: () => findCredentials({ ...image, environment, signal }),
      save,
      anonymous: new RegistryClient({ endpoint, environment, signal, attempts: MAX_ANONYMOUS_ATTEMPTS }),
    },
  };
}

/**
 * Only uses the file in KUBECONFIG, because kubectl's default context may point to an unrelated cluster.
 * @returns a function that reads it, each time with fresh credentials
 */
async function findConfiguredKubeconfig({
  env,
  cwd,
  report,
  signal,
}: HostContext): Promise<(() => Promise<Secret>) | undefined> {
  const file = env["KUBECONFIG"];
  if (file === undefined || file === "") return undefined;
  const path = resolve(cwd, file);
  const text = await readFile(path).then(decodeText, () => undefined);
  // A CI job writes an empty file if its secret is not set.
  if (text?.trim() === "") {
    const message = `KUBECONFIG points to ${file}, which is empty, so castle does not use a cluster`;
    report({ type: "warning", message });
    return undefined;
  }
  const kubeconfig = new Secret(text ?? "");
  if (tryCall(() => currentEntries(kubeconfig)) === undefined) {
    throw new CastleError("kubernetes/kubeconfig", {
      message: `KUBECONFIG points to ${file}, which ${text === undefined ? "cannot be read" : "has no current context with a cluster and a user"}`,
      hint: "unset KUBECONFIG to stop after the commit, or set it to a single kubeconfig",
    });
  }
  // Loaded on demand, because kubeconfigs that castle generates do not need it.
  const { flattenKubeconfig } = await import("../../clients/kubernetes/flatten-kubeconfig.ts");
  return () => flattenKubeconfig(kubeconfig, { folder: dirname(path), signal });
}

/** The files on this machine that a site is built with. */
export function createPublishHost(context: HostContext, castle: Castle | undefined): PublishHost {
  return {
    environment: context.env,
    cache: publishCacheFolder(context),
    insecure: context.insecureRegistries ?? [],
    nodes:
      castle === undefined
        ? undefined
        : { architecture: nodeArchitecture(castle), isLab: hasLabServices(castle) },
    provideHugo: async () => (await import("../../cluster/tools/parts.ts")).provideProgram(context, "hugo"),
    resolvePart: async (name) => {
      const { openCastleParts, openParts } = await import("../../cluster/tools/parts.ts");
      return (castle === undefined ? openParts(context) : openCastleParts(context, castle)).resolve(name);
    },
    report: context.report,
    signal: context.signal,
  };
}

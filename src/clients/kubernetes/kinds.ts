import { z } from "zod";
import { poll } from "../../support/poll.ts";
import type { ApiResponse, KubernetesApi } from "./api.ts";
import { CustomResourceDefinitions } from "./model/core.ts";
import { groupPath } from "./model/kind.ts";
import { tryFind } from "./model/read.ts";
import { unreachableError } from "./unreachable-error.ts";

/** A kind of objects that an API server keeps in its own etcd. */
export interface Kind {
  /** Where all of its objects are listed, for example /apis/apps/v1/deployments. */
  readonly path: string;
  /** Empty for the core group. */
  readonly group: string;
  /** The plural, for example deployments. */
  readonly name: string;
  readonly kind: string;
  /** With the group, as in manifests. */
  readonly apiVersion: string;
}

const groupsShape = z.object({
  groups: z.array(z.object({ versions: z.array(z.object({ groupVersion: z.string() })) })),
});
const servicesShape = z.object({
  items: z.array(
    z.object({
      spec: z.object({
        group: z.string().default(""),
        version: z.string().default(""),
        service: z.object({}).nullish(),
      }),
    }),
  ),
});
const resourcesShape = z.object({
  resources: z.array(z.object({ name: z.string(), kind: z.string(), verbs: z.array(z.string()) })),
});

/** Milliseconds for a new API server to discover all kinds that it serves. */
const API_STARTUP_TIMEOUT_MS = 60_000;

/** Every kind that can be listed, in its preferred version. @throws CastleError kubernetes/unreachable */
export async function discoverKinds(api: KubernetesApi, signal: AbortSignal): Promise<readonly Kind[]> {
  const [groups, foreign] = await Promise.all([
    fetchShape(api, "/apis", groupsShape, signal),
    fetchShape(api, "/apis/apiregistration.k8s.io/v1/apiservices", servicesShape, signal),
  ]);
  // Other API servers, such as the one for metrics, do not keep their objects in etcd.
  const elsewhere = new Set(
    foreign.items.flatMap(({ spec: { service, group, version } }) =>
      service ? [`${group}/${version}`] : [],
    ),
  );
  // The first version is the preferred one; all show the same objects.
  const versions = groups.groups
    .flatMap(({ versions: [preferred] }) => preferred?.groupVersion ?? [])
    .filter((version) => !elsewhere.has(version));
  const kinds = await Promise.all(
    ["v1", ...versions].map(async (apiVersion) => {
      const [group = ""] = apiVersion.split("/").slice(0, -1);
      const root = groupPath(apiVersion);
      const { resources } = await fetchShape(api, root, resourcesShape, signal);
      return resources
        .filter(({ name, verbs }) => !name.includes("/") && verbs.includes("list"))
        .map(({ name, kind }) => ({ path: `${root}/${name}`, group, name, kind, apiVersion }));
    }),
  );
  return kinds.flat();
}

/** Lists a kind. If that fails and the kind has a conversion webhook, lists the stored version, which does not need it. */
export async function listObjects(
  api: KubernetesApi,
  { path, group, name, apiVersion }: Kind,
  options: { readonly signal: AbortSignal; readonly accept?: string },
): Promise<ApiResponse & Pick<Kind, "apiVersion">> {
  const request = { ...options, timeout: 30_000 };
  const answer = { ...(await api.call({ ...request, path })), apiVersion };
  if (answer.status !== 429 && answer.status < 500) return answer;
  const key = { name: `${name}.${group}`, signal: options.signal };
  const definition = await tryFind(api, CustomResourceDefinitions, key);
  const version = definition?.spec.versions.find((one) => one.storage && one.served);
  if (version === undefined || definition?.spec.conversion.strategy !== "Webhook") return answer;
  const stored = `${group}/${version.name}`;
  return { ...(await api.call({ ...request, path: `/apis/${stored}/${name}` })), apiVersion: stored };
}

async function fetchShape<T>(
  api: KubernetesApi,
  path: string,
  shape: z.ZodType<T>,
  signal: AbortSignal,
): Promise<T> {
  let last = "";
  return poll(
    async () => {
      const { status, body } = await api.call({ path, signal });
      last = `status ${status}`;
      return status === 200 ? shape.parse(body) : undefined;
    },
    {
      interval: 250,
      timeout: API_STARTUP_TIMEOUT_MS,
      signal,
      onTimeout: () => unreachableError(`Kubernetes API discovery failed: ${path}: ${last}`),
    },
  );
}

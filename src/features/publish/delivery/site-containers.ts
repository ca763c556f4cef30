import { posix } from "node:path";
import { z } from "zod";
import { filesUnder } from "../../../clients/git/edit/kustomize-images.ts";
import { hasLabels } from "../../../clients/kubernetes/model/meta.ts";
import { Services } from "../../../clients/kubernetes/model/network.ts";
import { tryList } from "../../../clients/kubernetes/model/read.ts";
import { Deployments } from "../../../clients/kubernetes/model/workload.ts";
import { isSameImage, splitReference } from "../../../clients/registry/image-name.ts";
import { lenientList } from "../../../manifests/read/objects/lenient.ts";
import { type Manifest, manifestOf, readYaml } from "../../../manifests/read/objects/manifest.ts";
import { type Container, podTemplates, runningContainers } from "../../../manifests/read/objects/pods.ts";
import { services } from "../../../manifests/read/objects/services.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { Delivery } from "./delivery.ts";
import type { LiveRelease } from "./live-release.ts";
import { selectWebPort } from "./workload.ts";

/** A port that the site's container must listen on. */
export interface PortUse {
  readonly port: number;
  /** The object that needs it, for people. */
  readonly user: string;
}

const action = z.object({
  port: z.union([z.number(), z.string()]),
  path: z.string().nullish(),
  scheme: z.string().nullish(),
});
const probe = z.object({ httpGet: action.nullish(), tcpSocket: action.nullish() }).nullish();
const containerSettings = z.object({
  name: z.string(),
  command: lenientList(z.string()),
  args: lenientList(z.string()),
  readinessProbe: probe,
  livenessProbe: probe,
  startupProbe: probe,
  securityContext: z.object({ readOnlyRootFilesystem: z.unknown().optional() }).nullish(),
  volumeMounts: lenientList(z.object({ mountPath: z.string() })),
});
const template = z.object({ spec: z.object({ containers: lenientList(containerSettings) }) });
const workload = z.object({ spec: z.object({ template }) });

export const PROBES = ["readinessProbe", "livenessProbe", "startupProbe"] as const;

/** A container that runs the site's image. */
export interface SiteContainer {
  /** Its workload, for people. */
  readonly user: string;
  readonly uses: readonly PortUse[];
  /** The TCP ports of the pod's other containers. */
  readonly taken: readonly PortUse[];
  /** From its manifest, and from each patch file. */
  readonly settings: readonly z.infer<typeof containerSettings>[];
}

type Files = Pick<LiveRelease, "place" | "files">;

function decodeFiles({ files }: Files) {
  return files.map(({ path, bytes }) => ({ path, text: Buffer.from(bytes).toString() }));
}

/** The files that may describe the site's workload and its Services. */
function selectFiles(live: Files) {
  const { place, files } = live;
  const texts = decodeFiles(live).filter(({ text }) => /ports|containers/.test(text));
  const built = place.kind === "kustomize" ? filesUnder(files, place) : undefined;
  const names = [place.object?.name, place.object?.namespace].flatMap((name) => name ?? []);
  const withPods = new Set(
    texts.flatMap(({ path, text }) => (text.includes("containers") ? posix.dirname(path) : [])),
  );
  return texts.filter(({ path, text }) => {
    const folder = posix.dirname(path);
    // A Service beside another workload belongs to that one, even if the labels are the same.
    if (!withPods.has(folder) && /kind\W+Service\b/.test(text)) return true;
    return (
      built?.has(path) ?? (folder === posix.dirname(place.file) || names.some((one) => text.includes(one)))
    );
  });
}

/** According to the files in Git. Charts and inline patches are not rendered. */
export function findSiteContainers(live: Files): readonly SiteContainer[] {
  const manifests = selectFiles(live).flatMap(({ path, text }) => readYaml(text, path).manifests);
  return listContainers(manifests, live.place.selects ?? live.place.name);
}

/** The files that may set the site's ports through a chart, an inline patch or a variable. */
export function findUnrenderedFiles(live: Files): readonly { path: string; text: string }[] {
  const { place, files } = live;
  const includesSite = (file: string, text: string) =>
    file === place.file ||
    [undefined, ...readYaml(text, file).manifests].some((object) =>
      filesUnder(files, { ...place, file, ...(object && { object }) }).has(place.file),
    );
  return [
    ...selectFiles(live).filter(({ text }) => /port\W+\$\{/i.test(text)),
    ...decodeFiles(live).filter(
      ({ path, text }) =>
        (place.kind === "values" && path === place.file) ||
        (/^\s*patches\w*:[^]*(?:Port|\bports?)\b/m.test(text) && includesSite(path, text)),
    ),
  ];
}

/** According to the cluster's objects, as far as the kubeconfig may list them. */
export async function readSiteContainers(
  { cluster, site, signal }: Delivery,
  { place }: LiveRelease,
): Promise<readonly SiteContainer[]> {
  if (cluster === undefined) return [];
  const namespace = place.object?.kind === "Deployment" ? place.object.namespace : undefined;
  const lists = [Deployments, Services].map(async (kind) => {
    const raw = { ...kind, shape: z.looseObject({}) };
    const found = await tryList(cluster.api, raw, { namespace, signal }).catch(ignoreFailure);
    const head = { apiVersion: kind.apiVersion, kind: kind.kind };
    return (found ?? []).flatMap((body) => manifestOf({ ...body, ...head }, "in the cluster") ?? []);
  });
  return listContainers((await Promise.all(lists)).flat(), site.image);
}

function listContainers(manifests: readonly Manifest[], image: string): readonly SiteContainer[] {
  const templates = podTemplates(manifests);
  const isSite = (one: Container) =>
    one.image === image || isSameImage(splitReference(one.image).name, image);
  return templates.flatMap(({ manifest, spec }) => {
    const name = spec.containers.find(isSite)?.name;
    if (name === undefined) return [];
    // A Kustomization may add the namespace, and its patches repeat the workload's name.
    const isBeside = ({ namespace }: Manifest) =>
      namespace === manifest.namespace ||
      (manifest.origin.includes(":") && [namespace, manifest.namespace].includes("default"));
    const parts = templates.filter((one) => one.manifest.name === manifest.name && isBeside(one.manifest));
    const containers = parts.flatMap(runningContainers);
    const ports = containers.flatMap((one) => (one.name === name ? one.ports : []));
    const settings = parts
      .flatMap((one) => workload.safeParse(one.manifest.body).data?.spec.template.spec.containers ?? [])
      .filter((one) => one.name === name);
    const toUse = (target: number | string | undefined, user: Manifest) => {
      const port =
        typeof target === "string" ? ports.find((one) => one.name === target)?.containerPort : target;
      return port === undefined ? [] : [{ port, user: describe(user) }];
    };
    const isOwn = ({ port }: PortUse) =>
      ports.some((one) => one.containerPort === port) ||
      !containers.some((one) => one.name !== name && mayListen(one, port));
    const selecting = services(manifests).filter(
      ({ manifest: service, selector }) =>
        isBeside(service) &&
        (Object.keys(selector).length === 0
          ? service.name === manifest.name
          : parts.some(({ labels }) => hasLabels(labels, selector))),
    );
    const uses = [
      ...toUse(selectWebPort(ports), manifest),
      ...settings
        .flatMap((one) => PROBES.map((key) => one[key]))
        .flatMap((one) => toUse((one?.httpGet ?? one?.tcpSocket)?.port, manifest)),
      ...selecting.flatMap((service) =>
        service.ports.flatMap(({ port, protocol, targetPort = port }) =>
          protocol === "TCP" ? toUse(targetPort, service.manifest) : [],
        ),
      ),
    ];
    const taken = containers
      .flatMap((one) => one.ports.map((port) => ({ ...port, user: one.name })))
      .flatMap(({ user, protocol, containerPort: port }) =>
        user !== name && protocol === "TCP" ? { user, port } : [],
      );
    return { user: describe(manifest), uses: uses.filter(isOwn), taken, settings };
  });
}

function describe({ kind, name, origin }: Manifest): string {
  return `${kind} ${name} (${origin})`;
}

/** A port may belong to a sidecar that declares it, or that declares none. */
function mayListen({ ports }: Container, port: number): boolean {
  return ports.length === 0 || ports.some((one) => one.containerPort === port);
}

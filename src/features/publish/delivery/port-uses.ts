import { posix } from "node:path";
import { z } from "zod";
import { filesUnder } from "../../../clients/git/edit/kustomize-images.ts";
import { hasLabels } from "../../../clients/kubernetes/model/meta.ts";
import { Services } from "../../../clients/kubernetes/model/network.ts";
import { tryList } from "../../../clients/kubernetes/model/read.ts";
import { Deployments } from "../../../clients/kubernetes/model/workload.ts";
import { isSameImage, splitReference } from "../../../clients/registry/image-name.ts";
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
  /** The container has no readiness probe, so a pod that does not listen replaces one that does. */
  readonly lacksProbe: boolean;
}

/** According to the files in Git. Charts and inline patches are not rendered. */
export function findPortUses({ place, files }: Pick<LiveRelease, "place" | "files">): readonly PortUse[] {
  const built = place.kind === "kustomize" ? filesUnder(files, place) : undefined;
  const names = [place.object?.name, place.object?.namespace].flatMap((name) => name ?? []);
  const manifests = files.flatMap(({ path, bytes }) => {
    const text = Buffer.from(bytes).toString();
    const isNear =
      posix.dirname(path) === posix.dirname(place.file) || names.some((one) => text.includes(one));
    return (built?.has(path) ?? isNear) && /ports|containers/.test(text)
      ? readYaml(text, path).manifests
      : [];
  });
  return listUses(manifests, place.selects ?? place.name);
}

/** According to the cluster's objects, as far as the kubeconfig may list them. */
export async function readPortUses({ cluster, site, signal }: Delivery, { place }: LiveRelease) {
  if (cluster === undefined) return [];
  const namespace = place.object?.kind === "Deployment" ? place.object.namespace : undefined;
  const lists = [Deployments, Services].map(async (kind) => {
    const raw = { ...kind, shape: z.looseObject({}) };
    const found = await tryList(cluster.api, raw, { namespace, signal }).catch(ignoreFailure);
    const head = { apiVersion: kind.apiVersion, kind: kind.kind };
    return (found ?? []).flatMap((body) => manifestOf({ ...body, ...head }, "in the cluster") ?? []);
  });
  return listUses((await Promise.all(lists)).flat(), site.image);
}

const action = z.object({ port: z.union([z.number(), z.string()]) }).nullish();
const probe = z.object({ httpGet: action, tcpSocket: action }).nullish();
const probed = z.object({ readinessProbe: probe, livenessProbe: probe, startupProbe: probe });
const template = z.object({ spec: z.object({ containers: z.array(probed.extend({ name: z.string() })) }) });
const workload = z.object({ spec: z.object({ template }) });

function listUses(manifests: readonly Manifest[], image: string): readonly PortUse[] {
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
    const probes = parts
      .flatMap((one) => workload.safeParse(one.manifest.body).data?.spec.template.spec.containers ?? [])
      .filter((one) => one.name === name);
    const lacksProbe = !probes.some((one) => one.readinessProbe ?? one.startupProbe);
    const toUse = (target: number | string | undefined, { kind, name, origin }: Manifest) => {
      const port =
        typeof target === "string" ? ports.find((one) => one.name === target)?.containerPort : target;
      return port === undefined ? [] : [{ port, user: `${kind} ${name} (${origin})`, lacksProbe }];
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
    return [
      ...toUse(selectWebPort(ports), manifest),
      ...probes
        .flatMap((one) => [one.readinessProbe, one.livenessProbe, one.startupProbe])
        .flatMap((one) => toUse((one?.httpGet ?? one?.tcpSocket)?.port, manifest)),
      ...selecting.flatMap((service) =>
        service.ports.flatMap(({ port, protocol, targetPort = port }) =>
          protocol === "TCP" ? toUse(targetPort, service.manifest) : [],
        ),
      ),
    ].filter(isOwn);
  });
}

/** A port may belong to a sidecar that declares it, or that declares none. */
function mayListen({ ports }: Container, port: number): boolean {
  return ports.length === 0 || ports.some((one) => one.containerPort === port);
}

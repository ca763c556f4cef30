import { dirname, join } from "node:path";
import { parseImageName } from "../../clients/registry/image-name.ts";
import { openRegistry } from "../../clients/registry/open-registry.ts";
import type { ImageRecipe } from "../../clients/registry/recipe.ts";
import { RegistryClient } from "../../clients/registry/registry-client.ts";
import { listRenderParts } from "../../parts/manifest-parts.ts";
import { partSets } from "../../parts/part-sets.ts";
import { ownImageParts } from "../../parts/proxmox-parts.ts";
import type { PartsStore } from "../../parts/store.ts";
import type { Infrastructure } from "../infrastructure/infrastructure.ts";
import { type LabPlatformParts, REGISTRY_PORT } from "../infrastructure/lab.ts";
import { pullOfficialBase } from "../../clients/registry/official-base.ts";
import type { Castle } from "../../spec/castle.ts";
import { ownImage } from "../../spec/defaults.ts";
import { hasLabServices } from "../../spec/lab.ts";
import { Secret } from "../../support/secret.ts";
import type { ImageSources, OwnImages, PlatformInputs } from "../platform/platform-run.ts";
import {
  type CastleContext,
  type HostContext,
  publishCacheFolder,
  resolvePaths,
} from "../context/context.ts";
import { nodeArchitecture } from "../context/node-architecture.ts";
import { openCastleParts } from "../tools/parts.ts";

/** The files, settings and tokens on this machine that a platform is installed from. @throws CastleError parts/missing */
export async function loadPlatformInputs(
  context: CastleContext,
  overwrite: boolean,
): Promise<PlatformInputs> {
  const { env } = context;
  const parts = openCastleParts(context, context.castle);
  const [token, readToken = ""] = [env["CASTLE_GIT_TOKEN"]?.trim(), env["CASTLE_GIT_READ_TOKEN"]?.trim()];
  return {
    manifests: await resolveManifestFolders(parts, context.castle),
    placeholder: describePlaceholder(context, context.castle, parts),
    environment: env,
    webhook: readGivenWebhook(context),
    ...(token === undefined || token === "" ? {} : { gitToken: new Secret(token) }),
    ...(readToken !== "" && { gitReadToken: new Secret(readToken) }),
    overwrite,
  };
}

export function readGivenWebhook({ env }: HostContext): Secret | undefined {
  const webhook = env["CASTLE_MONITORING_WEBHOOK"]?.trim() ?? "";
  return webhook === "" ? undefined : new Secret(webhook);
}

/** A lab uses castle's own base image, because it must work without a public registry. */
export function describePlaceholder(
  context: HostContext,
  castle: Castle,
  parts: PartsStore,
): PlatformInputs["placeholder"] {
  const folder = join(resolvePaths(context).installation, "parts");
  const pages = join(folder, "placeholder");
  if (hasLabServices(castle)) return { pages, provideBase: () => parts.resolve("nginx-base") };
  const host = { cache: publishCacheFolder(context), environment: context.env, signal: context.signal };
  return {
    pages,
    configuration: join(folder, "nginx"),
    provideBase: async () => (await pullOfficialBase(host, nodeArchitecture(castle))).layout,
  };
}

/** The folders with the upstream projects' own YAML. */
export async function resolveManifestFolders(
  parts: PartsStore,
  castle: Castle,
): Promise<PlatformInputs["manifests"]> {
  const folders = await Promise.all(
    listRenderParts(castle).map(async (name) => {
      const path = await parts.resolve(name);
      return [name, parts.part(name).source.kind === "release" ? dirname(path) : path] as const;
    }),
  );
  return Object.fromEntries(folders);
}

/** The images and servers that a lab provides for a platform. @throws CastleError parts/missing */
export async function resolveLabPlatformParts(castle: Castle, parts: PartsStore): Promise<LabPlatformParts> {
  const sets = partSets(castle).filter((set) => set !== "machines");
  const [images, pebble] = await Promise.all([parts.images(sets), parts.resolve("pebble")]);
  return { images, pebble };
}

/**
 * Those of castle's own images that this cluster needs and this machine has, with the registry that the spec names.
 * @throws CastleError parts/wrong-hash, image/credentials
 */
export async function resolveCastleImages(
  context: HostContext,
  castle: Castle,
  infrastructure: Infrastructure,
  parts: PartsStore,
): Promise<OwnImages | undefined> {
  const { registry } = castle;
  if (registry === undefined) return undefined;
  const layouts = await Promise.all(
    ownImageParts(castle, parts.catalogue).map(async ({ name, recipe }) => {
      const layout = await parts.resolveOptional(name);
      return layout === undefined ? [] : [[castleImageName(registry, recipe), layout] as const];
    }),
  );
  return {
    registry: await openCastleRegistry(context, castle, infrastructure),
    layouts: new Map(layouts.flat()),
  };
}

/** Connects lazily. */
export function createImageSources(context: CastleContext, infrastructure: Infrastructure): ImageSources {
  const { castle } = context;
  return {
    hasPart: async (name) => {
      const parts = openCastleParts(context, castle);
      return parts.isUnderway(name) || (await parts.resolveOptional(name)) !== undefined;
    },
    openRegistry: () => openCastleRegistry(context, castle, infrastructure),
  };
}

/** `castle.local/exporter` in the registry of the spec. */
function castleImageName(registry: string, { repository, tags: [tag = ""] }: ImageRecipe): string {
  return ownImage(registry, repository.slice(repository.indexOf("/") + 1), tag);
}

async function openCastleRegistry(
  { env, insecureRegistries: insecure = [], signal }: HostContext,
  castle: Castle,
  infrastructure: Infrastructure,
): Promise<RegistryClient> {
  const { network, registry } = castle;
  if (!hasLabServices(castle)) {
    return openRegistry(parseImageName(`${registry}/placeholder`), { environment: env, insecure, signal });
  }
  return openLabRegistry(infrastructure, network, signal);
}

/** The registry that all nodes of a lab pull from, whatever host an image names. */
export async function openLabRegistry(
  { reach }: Pick<Infrastructure, "reach">,
  { gateway }: Castle["network"],
  signal: AbortSignal,
): Promise<RegistryClient> {
  const { host, port } = await reach(gateway, REGISTRY_PORT);
  return new RegistryClient({ endpoint: `http://${host}:${port}`, signal });
}

import { randomBytes } from "node:crypto";
import { readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { pullImage } from "./image-pull.ts";
import type { Layer } from "./layer.ts";
import { blobFile, readLayoutImage } from "./layout-image.ts";
import type { RegistryClient } from "./registry-client.ts";
import { exists } from "../../support/exists.ts";

export type Architecture = BaseImage["document"]["architecture"];

/** Port of every release. It needs no privileges, so pods can run as any user. */
export const SITE_PORT = 8080;

/** The name of castle's own base image in a lock. Its real location is the repository of the site's releases. */
export const CASTLE_BASE_IMAGE = "castle.local/nginx-base";

const PIN_AGAIN = "remove the line `base:` from castle.lock, then: castle publish --lock";

/** A repository that may have the base image. */
interface BaseLocation {
  readonly registry: RegistryClient;
  readonly repository: string;
}

interface FindBaseOptions {
  /** As castle.lock names it: `REGISTRY/REPOSITORY@sha256:…` */
  readonly base: string;
  /** OCI layout of the base image that this machine built; those of other machines differ. */
  readonly own: string | undefined;
  /** Of the nodes. */
  readonly architecture: Architecture;
  /** Folder of castle's cache. */
  readonly cache: string;
  /** Searched in this order; the first is the repository with the site's releases. */
  readonly places: readonly (() => Promise<BaseLocation>)[];
  readonly signal?: AbortSignal | undefined;
}

/**
 * Finds the base image as an OCI layout: this machine's own if it has the digest, else pulled once and cached.
 * @throws CastleError image/…, build/base
 */
export async function findBase(search: FindBaseOptions): Promise<string> {
  const { base, own, cache } = search;
  const digest = base.slice(base.indexOf("@") + 1);
  if (own !== undefined && (await readLayoutImage(own)).manifest.descriptor.digest === digest) return own;
  const folder = join(cache, "bases", digest.replace(":", "-"));
  if (await exists(join(folder, "index.json"))) return folder;
  const draft = `${folder}.${randomBytes(6).toString("hex")}`;
  try {
    await pullFromAny(search, { digest, folder: draft });
    // Another run may have pulled the same image.
    await rename(draft, folder).catch(async (error: unknown) => {
      if (!(await exists(join(folder, "index.json")))) throw error;
    });
    return folder;
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}

async function pullFromAny(
  { base, own, architecture, places, signal }: FindBaseOptions,
  { digest, folder }: { readonly digest: string; readonly folder: string },
): Promise<void> {
  let missing: unknown;
  for (const place of places) {
    const { registry, repository } = await place();
    const options = { repository, reference: digest, architecture, folder, signal } as const;
    const found = await pullImage(registry, options).catch((error: unknown) => {
      if (!(error instanceof CastleError && error.code === "image/not-found")) throw error;
      missing = error;
      return undefined;
    });
    if (found === undefined) continue;
    if (found.digest === digest) return;
    // With an index, each machine would use its own platform, and a commit would get several images.
    throw new CastleError("build/base", {
      message: `castle.lock pins a multi-platform image index: ${base}. Nothing was pushed`,
      hint: `pin the image for linux/${architecture} in castle.lock: ${found.digest}`,
      details: { digest, platform: found.digest },
    });
  }
  const build =
    own === undefined && base.startsWith(`${CASTLE_BASE_IMAGE}@`)
      ? "build it with castle parts build nginx-base, or "
      : "";
  throw new CastleError("image/not-found", {
    message: `no registry has the base image pinned in castle.lock: ${base}. Nothing was pushed`,
    hint: `${build}publish once from the machine that pinned it; for another base, ${PIN_AGAIN}`,
    cause: missing,
  });
}

const document = z.looseObject({
  architecture: z.enum(["amd64", "arm64"]),
  os: z.literal("linux"),
  config: z.looseObject({
    ExposedPorts: z.record(z.string(), z.unknown()).optional(),
    Labels: z.record(z.string(), z.string()).nullish(),
    Entrypoint: z.array(z.string()).nullish(),
    Cmd: z.array(z.string()).nullish(),
  }),
  rootfs: z.object({ diff_ids: z.array(z.string()) }),
  history: z.array(z.unknown()).optional(),
});

/** A base image with nginx: castle's own, nginx's official one or its unprivileged variant. */
export interface BaseImage {
  readonly digest: string;
  readonly layers: readonly Layer[];
  /** The complete configuration: entry point, user and environment stay unchanged. */
  readonly document: z.infer<typeof document>;
  /** Port of its own nginx. */
  readonly port: number;
}

/** @throws CastleError build/base, image/layout-broken */
export async function readBaseImage(folder: string): Promise<BaseImage> {
  const image = await readLayoutImage(folder);
  const { digest } = image.manifest.descriptor;
  const text = await readFile(blobFile(folder, image.config.digest), "utf8");
  const parsed = document.safeParse(JSON.parse(text));
  if (!parsed.success) {
    throw baseImageError(digest, `its configuration is not supported: ${z.prettifyError(parsed.error)}`);
  }
  const { config, rootfs } = parsed.data;
  if (![...(config.Entrypoint ?? []), ...(config.Cmd ?? [])].some((word) => /(?:^|\/)nginx$/.test(word))) {
    throw baseImageError(digest, "it does not start nginx");
  }
  const ports = listExposedPorts(parsed.data).filter((port) => port !== SITE_PORT);
  const [port = SITE_PORT, ...others] = ports;
  if (others.length > 0) throw baseImageError(digest, `it listens on several ports: ${ports.join(", ")}`);
  const layers = image.layers.map((descriptor, index): Layer => {
    const diffId = rootfs.diff_ids[index];
    if (diffId === undefined)
      throw baseImageError(digest, "its configuration lists fewer layers than its manifest");
    return { descriptor, diffId, file: blobFile(folder, descriptor.digest) };
  });
  return {
    digest,
    layers,
    document: parsed.data,
    port,
  };
}

/** The TCP ports that an image's configuration declares. */
export function listExposedPorts(configuration: unknown): readonly number[] {
  return Object.keys(document.pick({ config: true }).safeParse(configuration).data?.config.ExposedPorts ?? {})
    .filter((name) => !name.endsWith("/udp"))
    .map((name) => Number.parseInt(name, 10));
}

/** @throws CastleError build/base if the nodes cannot run the image */
export async function assertArchitecture(folder: string, nodes: Architecture): Promise<void> {
  const { digest, document } = await readBaseImage(folder);
  if (document.architecture === nodes) return;
  throw baseImageError(digest, `it is for ${document.architecture}, but the nodes are ${nodes}`);
}

function baseImageError(digest: string, why: string): CastleError {
  return new CastleError("build/base", {
    message: `the base image ${digest} cannot be used: ${why}. Nothing was pushed`,
    hint: PIN_AGAIN,
    details: { digest },
  });
}

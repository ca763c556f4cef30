import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { buildCatalogue } from "../../parts/catalogue.ts";
import { listReleaseParts, listRenderParts } from "../../parts/manifest-parts.ts";
import { partSets } from "../../parts/part-sets.ts";
import { isBuildable, type Part, type PartSet } from "../../parts/part.ts";
import { type PartsPlan, planParts } from "../../parts/plan.ts";
import { proxmoxParts } from "../../parts/proxmox-parts.ts";
import { findReleases, listReleases } from "../../parts/releases.ts";
import { PartsStore, type StoreImage } from "../../parts/store.ts";
import { listVmImageParts, resolveVmImages, type VmImages } from "../../parts/vm-images.ts";
import type { Castle } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { detectHostPlatform, machineArchitecture } from "../../support/architecture.ts";
import type { Versions } from "../../spec/versions.ts";
import { versions } from "../../support/versions.ts";
import { type CastleContext, type HostContext, resolvePaths } from "../context/context.ts";
import { nodeArchitecture } from "../context/node-architecture.ts";
import { isUntested } from "../../spec/untested.ts";

export const DEFAULT_SPEC_FILE = "castle.yaml";

const stores = new WeakMap<HostContext["env"], Map<string, PartsStore>>();

/**
 * The parts for these versions of Talos and Kubernetes; by default for those of new clusters. There is one store for each
 * command line and each pair of versions, because it remembers the files that it has checked.
 */
export function openParts(
  { env, executable }: Pick<HostContext, "env" | "executable">,
  wanted: Versions = versions,
  architecture = machineArchitecture(),
  vmImages: readonly Part[] = [],
): PartsStore {
  const { parts, installation } = resolvePaths({ env, executable });
  const releases = findReleases(wanted);
  const talosctl = isUntested({ talos: wanted.talos }) ? wanted.talos : undefined;
  const key = JSON.stringify([releases, talosctl, architecture, vmImages]);
  const known = stores.get(env) ?? new Map<string, PartsStore>();
  stores.set(env, known);
  const store =
    known.get(key) ??
    new PartsStore({
      root: parts,
      catalogue: [...buildCatalogue(releases).map((part) => replaceTalosctl(part, talosctl)), ...vmImages],
      listOtherCatalogues: () => listReleases().map(buildCatalogue),
      modules: join(installation, "parts"),
      architecture,
      host: detectHostPlatform(),
    });
  known.set(key, store);
  return store;
}

/** An older talosctl cannot validate the configurations of an untested release, whose own one can only be downloaded. */
function replaceTalosctl(part: Part, version: string | undefined): Part {
  return part.name === "talosctl" && version !== undefined
    ? { ...part, version, source: { kind: "release" } }
    : part;
}

/** The parts for a cluster's versions. */
export function openCastleParts(
  context: Pick<HostContext, "env" | "executable">,
  castle: Castle,
): PartsStore {
  return openParts(
    context,
    { talos: castle.talos.version, kubernetes: castle.kubernetes.version },
    nodeArchitecture(castle),
    listVmImageParts(castle),
  );
}

/** These programs, and for a lab all of its parts; for a Proxmox cluster the few that castle itself needs. */
export function listRequiredParts(
  context: HostContext,
  castle: Castle,
  programs: readonly string[],
): readonly string[] {
  const store = openCastleParts(context, castle);
  const releases = listReleaseParts(castle).map(({ name }) => name);
  if (getLab(castle) !== undefined) {
    const hasSites = (castle.sites ?? []).length > 0;
    const parts = store
      .defaultParts(partSets(castle))
      .filter((name) => name !== "helm" && (hasSites || name !== "hugo"));
    return [...new Set([...parts, ...releases, ...programs])];
  }
  const provider = needsProviderPart(context, castle) ? ["proxmox-provider-mirror"] : [];
  return [...proxmoxParts(castle, store.catalogue), ...releases, ...provider, ...programs];
}

/** For a Proxmox cluster, Terraform gets the provider from its own registry, unless downloads go through a mirror. */
export function needsProviderPart({ env }: Pick<HostContext, "env">, castle: Castle): boolean {
  const { kind } = castle.hypervisor;
  return kind === "lab" || (kind === "proxmox" && (env["CASTLE_MIRROR"] ?? "") !== "");
}

/** The folder for Go's caches from CASTLE_GO_CACHES; castle never deletes it. */
export function goCacheOptions({ env }: Pick<HostContext, "env">): {
  readonly caches?: string;
  readonly keepCaches?: boolean;
} {
  const caches = env["CASTLE_GO_CACHES"];
  return caches === undefined || caches === "" ? {} : { caches, keepCaches: true };
}

/** @throws CastleError command/usage */
export function readPartsSource({ env }: Pick<HostContext, "env">): "auto" | "build" | "download" {
  const source = env["CASTLE_PARTS_SOURCE"]?.trim().toLowerCase() ?? "";
  if (source === "build" || source === "download") return source;
  if (source === "" || source === "auto") return "auto";
  throw new CastleError("command/usage", {
    message: `CASTLE_PARTS_SOURCE is ${JSON.stringify(source)}`,
    hint: "set it to auto, build or download",
  });
}

/** Plans the missing parts as CASTLE_PARTS_SOURCE specifies. Sends no requests if nothing is missing. */
export async function planRequiredParts(
  context: HostContext,
  store: PartsStore,
  names: readonly string[],
  source = readPartsSource(context),
): Promise<PartsPlan> {
  const { env, signal } = context;
  const { Downloader } = await import("../../parts/downloader.ts");
  const downloader = new Downloader(store, { env, signal });
  return planParts(store, names, { downloader, forceBuild: source === "build" });
}

/** The store's lock refuses a second holder, also in the same process. */
let lastDownload: Promise<unknown> = Promise.resolve();

/**
 * Downloads those of these parts that are missing. Never compiles: a short command must not take half an hour.
 * @throws CastleError parts/missing, download/…
 */
export function provideParts(
  context: HostContext,
  store: PartsStore,
  names: readonly string[],
): Promise<void> {
  const download = lastDownload.then(() => downloadMissing(context, store, names));
  lastDownload = download.catch(() => undefined);
  return download;
}

async function downloadMissing(
  context: HostContext,
  store: PartsStore,
  names: readonly string[],
): Promise<void> {
  const missing = await store.missing(names.filter((name) => !store.isUnderway(name)));
  if (missing.length === 0) return;
  const plan = await planRequiredParts(
    context,
    store,
    missing.map(({ name }) => name),
  );
  const isPlanned = ({ name }: Part) =>
    plan.builds.some((part) => part.name === name) || plan.unavailable.has(name);
  const lacking = missing.find((part) => part.needs.length === 0 && isPlanned(part));
  if (lacking !== undefined) {
    const { name, version } = lacking;
    const cause = plan.unavailable.get(name);
    const fix = suggestSource(lacking, names);
    throw new CastleError("parts/missing", {
      message: `${name} ${version} is not in ${store.objects.root}${cause === undefined ? "" : `: ${cause.message}`}`,
      hint: cause?.hint === undefined ? fix : `${cause.hint}; or ${fix}`,
    });
  }
  const { applyPlan } = await import("../../parts/builder.ts");
  const { report, signal, env } = context;
  await applyPlan(store, plan, { report, signal, env, keepCaches: true });
}

function suggestSource(part: Part, names: readonly string[]): string {
  if (isBuildable(part)) return `castle parts build ${names.join(" ")}`;
  if (part.name === "talosctl") return `put talosctl ${part.version} on PATH`;
  return part.name === "tofu" ? "install Terraform or OpenTofu" : "castle parts import ARCHIVE";
}

/** The path of a part, which is downloaded first if it is missing. @throws CastleError parts/missing, parts/wrong-hash */
export function provideProgram(
  context: HostContext,
  name: string,
  store = openParts(context),
): Promise<string> {
  return store.resolve(name).catch(async (error: unknown) => {
    if (!(error instanceof CastleError) || error.code !== "parts/missing") throw error;
    await provideParts(context, store, [name]);
    return store.resolve(name);
  });
}

/** Downloads the upstream manifests that a platform is rendered from. */
export function provideManifests(context: CastleContext): Promise<void> {
  return provideParts(context, openParts(context), listRenderParts(context.castle));
}

/** The images of a lab's virtual machines. Missing ones are downloaded, or assembled from parts that are there. */
export async function provideVmImages(context: HostContext, castle: Castle): Promise<VmImages> {
  const store = openCastleParts(context, castle);
  await provideParts(context, store, store.defaultParts(["vms"]));
  return resolveVmImages(store, castle);
}

/**
 * The image that copies volumes, for a lab that was created without it because castle.yaml has no `storage` or schedule.
 * @throws CastleError parts/missing, download/…
 */
export async function provideMoverImages(context: CastleContext): Promise<readonly StoreImage[]> {
  if (partSets(context.castle).includes("storage")) return [];
  const store = openCastleParts(context, context.castle);
  await provideParts(context, store, ["image-restic"]);
  return store.images(["storage"]);
}

export interface SelectedParts {
  /** The parts for the cluster's versions. */
  readonly store: PartsStore;
  readonly sets: readonly PartSet[];
  /** Without parts that are only ingredients of others. */
  readonly names: readonly string[];
  readonly runsTerraform: boolean;
}

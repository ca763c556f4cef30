import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { readLayoutImage } from "../../../clients/registry/layout-image.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import { versions } from "../../../support/versions.ts";
import { findHugoOnPath, readHugoVersion } from "../build/find-hugo.ts";
import { isHugoSite } from "../build/hugo-settings.ts";
import { type Architecture, CASTLE_BASE_IMAGE } from "../../../clients/registry/base-image.ts";
import type { PublishHost } from "../publish-site.ts";
import { LAYOUT, type SiteBuild, type SiteLock } from "../release.ts";
import { LOCK_FILE, parseSiteLock, renderSiteLock } from "./site-lock.ts";

interface LockOptions {
  /** The site's folder. */
  readonly folder: string;
  /** Chooses the base image for a lock that names none, or castle's own. */
  readonly chooseBase: (present: string | undefined) => Promise<string>;
  /** Version of the available Hugo. */
  readonly hugo: string;
  /** Version of the Hugo on PATH. A lock that names it keeps it, because an old theme may need an old Hugo. */
  readonly hugoOnPath?: string | undefined;
  /** By default from the existing lock, else detected from the folder. */
  readonly build?: SiteBuild | undefined;
}

interface LockPlan {
  /** The file. */
  readonly path: string;
  readonly lock: SiteLock;
  /** The new content. */
  readonly text: string;
  /** Whether the file has this content already. */
  readonly same: boolean;
}

/**
 * Pins the base image and the version of Hugo in the castle.lock of a site's folder.
 * @param api the cluster that runs the site, if castle does not manage it
 * @throws CastleError image/…, parts/missing
 */
export async function pinSite(host: PublishHost, folder: string, api?: KubernetesApi): Promise<LockPlan> {
  const { PATH } = host.environment;
  const hasOwn = (await host.resolvePart("hugo").catch(ignoreFailure)) !== undefined;
  const hugoOnPath = await readHugoVersion(await findHugoOnPath(PATH), PATH);
  const plan = await planSiteLock({
    folder,
    chooseBase: (present) => selectBase(host, present, api),
    // The first build downloads castle's own Hugo if it is missing.
    hugo: hasOwn || hugoOnPath === undefined ? versions.hugo.slice(1) : hugoOnPath,
    hugoOnPath,
  });
  if (!plan.same) await writeFile(plan.path, plan.text);
  return plan;
}

/** A lab uses castle's own base image, because it must work without a public registry. */
async function selectBase(
  host: PublishHost,
  present: string | undefined,
  api: KubernetesApi | undefined,
): Promise<string> {
  const { nodes, resolvePart, signal } = host;
  const readOwn = async () => {
    const { manifest } = await readLayoutImage(await resolvePart("nginx-base"));
    return `${CASTLE_BASE_IMAGE}@${manifest.descriptor.digest}`;
  };
  if (present !== undefined) return (await readOwn().catch(ignoreFailure)) ?? present;
  if (nodes?.isLab === true) return readOwn();
  // Loaded on demand: publishing an unchanged site needs no base image.
  const { pullOfficialBase } = await import("../../../clients/registry/official-base.ts");
  return (await pullOfficialBase(host, nodes?.architecture ?? (await readArchitecture(api, signal)))).base;
}

/** amd64, unless the cluster reports only arm64 nodes. An account for publishing may not be allowed to list them. */
async function readArchitecture(api: KubernetesApi | undefined, signal: AbortSignal): Promise<Architecture> {
  if (api === undefined) return "amd64";
  const nodes = await list(api, Nodes, { signal }).catch(ignoreFailure);
  const found = new Set(nodes?.map(({ status }) => status.nodeInfo.architecture));
  return found.has("arm64") && !found.has("amd64") ? "arm64" : "amd64";
}

/** Completes a lock whose base was removed to get a new one, so that its other settings can be read. */
const NO_BASE = `${CASTLE_BASE_IMAGE}@sha256:${"0".repeat(64)}`;

/** What `castle publish --lock` writes: today's versions, and whatever a person added to the lock by hand. */
export async function planSiteLock({
  folder,
  chooseBase,
  hugo,
  hugoOnPath,
  build,
}: LockOptions): Promise<LockPlan> {
  const path = join(folder, LOCK_FILE);
  const present = await readFile(path, "utf8").catch(() => "");
  const before = [present, `${present}\nbase: ${NO_BASE}\n`]
    .map(parseSiteLock)
    .find((parsed) => parsed.ok)?.lock;
  const chosen = build ?? before?.build ?? (await detectBuild(folder));
  const base = before?.base === NO_BASE ? undefined : before?.base;
  const isKept = base !== undefined && !base.startsWith(`${CASTLE_BASE_IMAGE}@`);
  const lock: SiteLock = {
    layout: LAYOUT,
    base: isKept ? base : await chooseBase(base),
    build: chosen,
    ...(chosen.kind === "hugo"
      ? { hugo: hugoOnPath !== undefined && before?.hugo === hugoOnPath ? hugoOnPath : hugo }
      : {}),
    ...(before?.notSecret === undefined ? {} : { notSecret: before.notSecret }),
    ...(before?.remote === undefined || chosen.kind !== "hugo" ? {} : { remote: before.remote }),
  };
  const text = renderSiteLock(lock);
  return { path, lock, text, same: text === present };
}

/** A folder with a configuration of Hugo is built by Hugo; any other is served unchanged. */
async function detectBuild(folder: string): Promise<SiteBuild> {
  return (await isHugoSite(folder)) ? { kind: "hugo" } : { kind: "none", output: "." };
}

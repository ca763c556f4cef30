import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { exists } from "../../../support/exists.ts";
import { readLayoutImage } from "../../../clients/registry/layout-image.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import { versions } from "../../../support/versions.ts";
import { findHugoOnPath, readHugoVersion } from "../build/find-hugo.ts";
import { assertFinishedPages, findGenerator } from "../build/generators.ts";
import { type Architecture, CASTLE_BASE_IMAGE } from "../../../clients/registry/base-image.ts";
import type { PublishHost } from "../publish-site.ts";
import {
  LAYOUT,
  type SiteBuild,
  type SiteLock,
  INSIDE_REPOSITORY,
  LOCK_FILE,
  parseSiteLock,
  renderSiteLock,
} from "../../../formats/site-lock.ts";
import { publishesRoot } from "../release.ts";
import { openSource } from "../source/source-repository.ts";
import { describeProblems } from "./site-lock.ts";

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
  /** The site's source names a folder inside its repository. */
  readonly isSubfolder?: boolean;
}

export interface LockPlan {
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
 * @param pages the folder to publish without a build
 * @throws CastleError source/unknown-build, image/…, parts/missing
 */
export async function pinSite(
  host: PublishHost,
  folder: string,
  api?: KubernetesApi,
  pages?: string,
): Promise<LockPlan> {
  if (pages !== undefined && (!INSIDE_REPOSITORY.test(pages) || !(await exists(`${join(folder, pages)}/`)))) {
    const message = `--pages ${pages} is not a folder inside ${folder}`;
    throw new CastleError("command/usage", { message, hint: "specify its path from there, such as public" });
  }
  const build = pages === undefined ? undefined : ({ kind: "none", output: pages } as const);
  if (pages !== undefined) await assertFinishedPages(folder, pages);
  const repository = await openSource({ ...host, folder }).catch(ignoreFailure);
  const { PATH } = host.environment;
  const hasOwn = (await host.resolvePart("hugo").catch(ignoreFailure)) !== undefined;
  const hugoOnPath = await readHugoVersion(await findHugoOnPath(PATH), PATH);
  const plan = await planSiteLock({
    folder,
    chooseBase: (present) => selectBase(host, present, api),
    // The first build downloads castle's own Hugo if it is missing.
    hugo: hasOwn || hugoOnPath === undefined ? versions.hugo.slice(1) : hugoOnPath,
    hugoOnPath,
    build,
    isSubfolder: (repository?.prefix ?? "") !== "",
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

/** Completes a lock that was started by hand, or whose base was removed, so that its other settings can be read. */
const NO_BASE = `${CASTLE_BASE_IMAGE}@sha256:${"0".repeat(64)}`;

interface PartialLock {
  readonly before: { readonly [Key in keyof SiteLock]?: SiteLock[Key] | undefined };
  /** Why the file could not be read. */
  readonly problems?: string;
}

function parsePartialLock(text: string): PartialLock {
  const missing = Object.entries({ layout: LAYOUT, base: NO_BASE, build: "none" }).filter(
    ([key]) => !new RegExp(`(?:^|[{,]\\s*)["']?${key}["']?\\s*:`, "m").test(text),
  );
  const parsed = parseSiteLock([text, ...missing.map((entry) => entry.join(": "))].join("\n"));
  if (!parsed.ok) return { before: {}, problems: describeProblems(parsed.problems) };
  const hasBuild = missing.every(([key]) => key !== "build");
  return { before: { ...parsed.lock, ...(hasBuild ? {} : { build: undefined }) } };
}

/** What `castle publish --lock` writes: today's versions, and whatever a person added to the lock by hand. */
export async function planSiteLock({
  folder,
  chooseBase,
  hugo,
  hugoOnPath,
  build,
  isSubfolder = false,
}: LockOptions): Promise<LockPlan> {
  const path = join(folder, LOCK_FILE);
  const present = await readFile(path, "utf8").catch(() => "");
  const partial = parsePartialLock(present);
  const chosen = build ?? (await detectBuild(folder, partial, isSubfolder));
  const { base: pinned, hugo: pinnedHugo, ports, notSecret, remote } = partial.before;
  const base = pinned === NO_BASE ? undefined : pinned;
  const isKept = base !== undefined && !base.startsWith(`${CASTLE_BASE_IMAGE}@`);
  const lock: SiteLock = {
    layout: LAYOUT,
    base: isKept ? base : await chooseBase(base),
    build: chosen,
    ...(chosen.kind === "hugo" || (chosen.kind === "command" && pinnedHugo !== undefined)
      ? { hugo: hugoOnPath !== undefined && pinnedHugo === hugoOnPath ? hugoOnPath : hugo }
      : {}),
    ports,
    notSecret,
    remote: chosen.kind === "hugo" ? remote : undefined,
  };
  const text = renderSiteLock(lock);
  return { path, lock, text, same: text === present };
}

/** Keeps the lock's build, unless that would publish a generator's source. @throws CastleError source/unknown-build */
async function detectBuild(
  folder: string,
  { before: { build: present }, problems }: PartialLock,
  isSubfolder: boolean,
): Promise<SiteBuild> {
  if (present !== undefined && !publishesRoot(present)) return present;
  const found = await findGenerator(folder);
  if (found !== undefined) return found.build;
  const isAsked = problems === undefined && (present !== undefined || isSubfolder);
  if (isAsked && (await exists(join(folder, "index.html")))) return { kind: "none", output: "." };
  throw new CastleError("source/unknown-build", {
    message: `${folder} has no generator that castle knows, so it is unclear which files are the pages; nothing was written${problems === undefined ? "" : `\n${problems}`}`,
    hint: `to publish every file of a folder (. for the whole repository): castle publish --lock --pages FOLDER; or write build: [COMMAND, …] and output: FOLDER into ${LOCK_FILE}, then: castle publish --lock`,
  });
}

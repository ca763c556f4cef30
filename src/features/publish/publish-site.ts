import type { Tip } from "../../clients/git/repository.ts";
import { parseImageName } from "../../clients/registry/image-name.ts";
import { type Report, runStep } from "../../support/journal/step.ts";
import type { Site } from "../../spec/castle.ts";
import { openScratch, type ScratchFolder } from "../../support/scratch-folder.ts";
import { chooseBuildRoot } from "./build/build-root.ts";
import type { Delivery } from "./delivery/delivery.ts";
import { readSiteLock } from "./lock/site-lock.ts";
import type { Architecture } from "../../clients/registry/base-image.ts";
import type { PublishOptions } from "./publish.ts";
import { checkSource } from "./source/check-source.ts";

export interface SiteSource {
  readonly site: Site;
  /** Absolute path of the site's folder in its repository. */
  readonly folder: string;
}

/** The registry, the manifests and the cluster of one site, opened for one command. */
export interface PublishTarget extends Delivery {
  /** Opens the site in a browser on this machine; undefined: its own address does. */
  readonly url: string | undefined;
  /** The manifests' last commit, if it was fetched while the target was opened. */
  readonly tip: Promise<Tip | undefined>;
  close(): Promise<void>;
}

/** What a site is built with on this machine. */
export interface PublishHost {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Folder for layers, base images and resized pictures of earlier releases; may be deleted at any time. */
  readonly cache: string;
  /** Hosts of registries that use plain HTTP. */
  readonly insecure: readonly string[];
  /** The nodes that run the site; undefined if castle does not manage the cluster. */
  readonly nodes: { readonly architecture: Architecture; readonly isLab: boolean } | undefined;
  /** Path of castle's own Hugo, which is downloaded if it is missing. */
  readonly provideHugo: () => Promise<string>;
  /** Path of one of castle's own parts. @throws CastleError parts/missing */
  readonly resolvePart: (name: "hugo" | "nginx-base") => Promise<string>;
  readonly report: Report;
  readonly signal: AbortSignal;
}

interface SitePublication extends SiteSource {
  /** Still being opened: meanwhile Git checks the source. */
  readonly target: Promise<PublishTarget>;
  /** Accept a site that loses half of its pages or more. */
  readonly allowFewerPages: boolean;
}

/** Checks the site's source, and gives the work a function that builds it. Closes the target afterward. */
export async function withSource<T>(
  host: PublishHost,
  { site, folder, target: opening, allowFewerPages }: SitePublication,
  work: (target: PublishTarget, options: Omit<PublishOptions, "autoRollback">) => Promise<T>,
): Promise<T> {
  const checking = readSource(host, { site, folder });
  const checked = checking.catch(() => undefined);
  const target = await opening.catch(async (error: unknown) => {
    await checked;
    throw error;
  });
  let scratch: ScratchFolder | undefined;
  try {
    await target.registry.prepare();
    const { source, lock } = await checking;
    const base = parseImageName(lock.base.split("@")[0] ?? "");
    return await work(target, {
      source,
      tip: await target.tip,
      mountFrom: base.registry === target.image.registry ? base.repository : undefined,
      build: async (livePages) => {
        // Loaded on demand: an unchanged site is not built.
        const { buildSite } = await import("./build-release.ts");
        scratch = await openScratch("release", await chooseBuildRoot(source, lock, host));
        const { path } = scratch;
        return buildSite(host, target, { source, lock, folder: path, livePages, allowFewerPages });
      },
    });
  } finally {
    await scratch?.remove();
    await target.close();
  }
}

function readSource({ environment, report, signal }: PublishHost, { site, folder }: SiteSource) {
  return runStep(report, { id: "publish-source", title: "Source" }, async () => {
    const { skipSubmodules } = site;
    const source = await checkSource({ folder, environment, skipSubmodules, signal });
    const lock = await readSiteLock(source, { environment, signal });
    return { source, lock, detail: `${source.branch} at ${source.commit.slice(0, 12)}` };
  });
}

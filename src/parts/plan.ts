import type { CastleError } from "../support/errors/castle-error.ts";
import type { Downloader } from "./downloader.ts";
import { isBuildable, type Part } from "./part.ts";
import type { PartsStore } from "./store.ts";
import { findUpstream } from "./upstream.ts";

/** How missing parts get into the store. Each part comes after its needs. */
export interface PartsPlan {
  readonly downloads: readonly Part[];
  readonly builds: readonly Part[];
  /** Why upstream does not provide a part that it publishes, by the part's name. */
  readonly unavailable: ReadonlyMap<string, CastleError>;
}

export interface PlanOptions {
  /** Without it, no server is asked. */
  readonly downloader?: Pick<Downloader, "probe">;
  /** Builds whatever can be built, also parts that were downloaded earlier. */
  readonly forceBuild?: boolean;
}

/** Decides for each missing part whether it is downloaded or built. Asks all servers at once, and changes nothing. */
export async function planParts(
  store: PartsStore,
  names: readonly string[],
  { downloader, forceBuild = false }: PlanOptions = {},
): Promise<PartsPlan> {
  const [seen, downloads, builds] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const unavailable = new Map<string, CastleError>();
  const visit = async (name: string): Promise<void> => {
    if (seen.has(name)) return;
    seen.add(name);
    const part = store.part(name);
    const canBuild = isBuildable(part);
    const mustBuild = forceBuild && canBuild;
    const origin = await store.origin(name);
    if (origin === "built" || (origin === "pulled" && !mustBuild)) return;
    const upstream = mustBuild ? undefined : findUpstream(part, store.host);
    if (upstream !== undefined && downloader !== undefined) {
      const error = await downloader.probe(upstream);
      if (error === undefined) return void downloads.add(name);
      unavailable.set(name, error);
    }
    if (canBuild) builds.add(name);
    await Promise.all(part.needs.map(visit));
  };
  await Promise.all(names.filter((name) => store.part(name).source.kind !== "node-images").map(visit));
  await Promise.all((forceBuild ? names : await omitUnpackedImages(store, names, downloads)).map(visit));
  const select = (selected: ReadonlySet<string>) => store.catalogue.filter(({ name }) => selected.has(name));
  return { downloads: select(downloads), builds: select(builds), unavailable };
}

/**
 * Only images that castle built are unpacked in advance. Official layers have owners, file capabilities and whiteouts,
 * which the store does not keep, so the nodes pull those from the lab's registry.
 */
export async function omitUnpackedImages(
  store: PartsStore,
  names: readonly string[],
  downloads: ReadonlySet<string> = new Set(),
): Promise<readonly string[]> {
  const part = names.map((name) => store.part(name)).find(({ source }) => source.kind === "node-images");
  for (const need of part?.needs ?? []) {
    const isOfficial = downloads.has(need) || (await store.origin(need)) === "pulled";
    if (isOfficial) return names.filter((name) => name !== part?.name);
  }
  return names;
}

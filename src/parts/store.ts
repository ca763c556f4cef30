import { join } from "node:path";
import { CastleError } from "../support/errors/castle-error.ts";
import { ObjectStore, type ObjectState, type PartRecord } from "./object-store.ts";
import type { HostPlatform } from "../support/architecture.ts";
import { isOptional, type Part, type PartSet, singleProgram } from "./part.ts";
import { type RecipeInputs, recipeKeys } from "./recipe-key.ts";

export interface PartsStoreOptions extends RecipeInputs {
  /** The cache folder; `~/.cache/castle/parts` by default. */
  readonly root: string;
  /** Lists the parts for other releases than the catalogue's: they are imported and kept like its own. */
  readonly listOtherCatalogues?: () => readonly (readonly Part[])[];
}

/** An image for the lab's registry. */
export interface StoreImage {
  /** With the registry's host: `ghcr.io/siderolabs/kubelet`. */
  readonly repository: string;
  readonly tag: string;
  /** Folder of its OCI layout. */
  readonly layout: string;
}

export interface PartStatus {
  readonly part: Part;
  readonly state: "whole" | "missing" | "broken";
  readonly origin?: PartRecord["origin"];
}

export interface Announcement {
  readonly built: (name: string) => void;
  readonly end: (error?: unknown) => void;
}

/** The lab's parts in the user's cache. */
export class PartsStore {
  readonly catalogue: readonly Part[];
  readonly modules: string;
  readonly architecture: RecipeInputs["architecture"];
  readonly host: HostPlatform;
  /** The folder of downloads, which is kept after a failure so that they resume. */
  readonly downloads: string;
  readonly objects: ObjectStore;
  readonly #keys: Promise<ReadonlyMap<string, string>>;
  readonly #listOtherCatalogues: () => readonly (readonly Part[])[];
  /** Caches successful checks: a check walks whole trees, and a command resolves the same part several times. */
  readonly #whole = new Map<string, ObjectState>();
  /** Parts that this process is building. Callers that need one wait for it. */
  readonly #underway = new Map<string, Promise<void>>();

  constructor({
    root,
    catalogue,
    modules,
    architecture,
    host = { os: "linux", architecture },
    listOtherCatalogues = () => [],
  }: PartsStoreOptions) {
    this.catalogue = catalogue;
    this.modules = modules;
    this.architecture = architecture;
    this.host = host;
    this.downloads = join(root, "downloads");
    this.objects = new ObjectStore(root);
    this.#listOtherCatalogues = listOtherCatalogues;
    this.#keys = recipeKeys({ catalogue, modules, architecture, host });
    // The error is thrown where the keys are awaited; without this it would be an unhandled rejection as well.
    this.#keys.catch(() => undefined);
  }

  /** @throws CastleError parts/unknown, with the nearest names */
  part(name: string): Part {
    const part = this.catalogue.find((candidate) => candidate.name === name);
    if (part === undefined) {
      throw new CastleError("parts/unknown", {
        message: `there is no part ${name}; the parts are ${this.catalogue.map((known) => known.name).join(", ")}`,
        hint: "castle parts list",
      });
    }
    return part;
  }

  async key(name: string): Promise<string> {
    const key = (await this.#keys).get(this.part(name).name);
    if (key === undefined) throw new CastleError("parts/unknown", { message: `${name} has no recipe` });
    return key;
  }

  /** The names of all parts of all releases, by key. */
  async knownParts(): Promise<ReadonlyMap<string, string>> {
    const { modules, host } = this;
    // The nodes of a Proxmox cluster are amd64 on every host.
    const architectures = [...new Set([this.architecture, "amd64"] as const)];
    const others = this.#listOtherCatalogues().flatMap((catalogue) =>
      architectures.map((architecture) => recipeKeys({ catalogue, modules, architecture, host })),
    );
    const names = new Map<string, string>();
    for (const keys of await Promise.all([this.#keys, ...others])) {
      for (const [name, key] of keys) names.set(key, name);
    }
    return names;
  }

  /**
   * The path of a part: a file where it is one program, else a folder. Its content is what was stored. Waits for a part
   * that this process is building.
   * @throws CastleError parts/missing, parts/wrong-hash, parts/unknown
   */
  async resolve(name: string): Promise<string> {
    const part = this.part(name);
    await this.#underway.get(name);
    const found = this.#whole.get(await this.key(name)) ?? (await this.#lookUp(name));
    if (found.state === "missing") {
      throw new CastleError("parts/missing", {
        message: `the part ${name} ${part.version} is not in ${this.objects.root}`,
        hint: "castle parts build",
      });
    }
    if (found.state === "broken") {
      throw new CastleError("parts/wrong-hash", {
        message: `the part ${name} in ${found.folder} is damaged: expected hash ${found.record.digest}`,
        hint: "run castle parts build to rebuild it",
      });
    }
    const program = singleProgram(part);
    return program === undefined ? found.folder : join(found.folder, program);
  }

  /** As `resolve`, but undefined for an optional part that is missing. */
  async resolveOptional(name: string): Promise<string | undefined> {
    return this.resolve(name).catch((error: unknown) => {
      const isMissing = error instanceof CastleError && error.code === "parts/missing";
      if (isMissing && isOptional(this.part(name))) return undefined;
      throw error;
    });
  }

  /** Undefined: the part is missing or broken. */
  async origin(name: string): Promise<PartRecord["origin"] | undefined> {
    const found = await this.#lookUp(name);
    return found.state === "whole" ? found.record.origin : undefined;
  }

  /** Stores what `make` writes into an empty folder as this part. Only with the store's lock held. */
  async add(
    { name, version }: Part,
    origin: PartRecord["origin"],
    make: (folder: string) => Promise<void>,
  ): Promise<void> {
    const [key, staged] = [await this.key(name), await this.objects.stage()];
    await make(staged);
    await this.objects.put(staged, { name, version, key, origin });
    this.#whole.delete(key);
  }

  isUnderway(name: string): boolean {
    return this.#underway.has(name);
  }

  /** Makes `resolve` wait for these parts. @returns callbacks for each finished part and for the end of the build */
  announce(parts: readonly Part[]): Announcement {
    const settle = new Map<string, { resolve: () => void; reject: (error: unknown) => void }>();
    for (const { name } of parts) {
      const promise = new Promise<void>((resolve, reject) => settle.set(name, { resolve, reject }));
      // Avoids an unhandled rejection if nothing is waiting.
      promise.catch(() => undefined);
      this.#underway.set(name, promise);
    }
    return {
      built: (name: string) => {
        settle.get(name)?.resolve();
        this.#underway.delete(name);
      },
      end: (error?: unknown) => {
        for (const { name } of parts) {
          settle.get(name)?.reject(error);
          this.#underway.delete(name);
        }
      },
    };
  }

  async #lookUp(name: string): Promise<ObjectState> {
    const key = await this.key(name);
    const found = await this.objects.lookUp(key);
    if (found.state === "whole") this.#whole.set(key, found);
    else this.#whole.delete(key);
    return found;
  }

  /** The state of each part. `full` hashes every byte instead of trusting size and time. */
  async status({ full = false } = {}): Promise<PartStatus[]> {
    const statuses: PartStatus[] = [];
    for (const part of this.catalogue) {
      const found = await this.objects.lookUp(await this.key(part.name), { full });
      statuses.push({
        part,
        state: found.state,
        ...(found.state === "missing" ? {} : { origin: found.record.origin }),
      });
    }
    return statuses;
  }

  /** The images of the lab's registry, one entry a tag. @throws CastleError parts/missing, parts/wrong-hash */
  async images(sets: readonly PartSet[] = ["machines"]): Promise<StoreImage[]> {
    const images: StoreImage[] = [];
    for (const { name, source, set, alias = [] } of this.catalogue) {
      if (source.kind !== "image" || !sets.includes(set)) continue;
      const layout = await this.resolveOptional(name);
      if (layout === undefined) continue;
      for (const tag of new Set(source.recipe.tags.concat(alias))) {
        images.push({ repository: source.recipe.repository, tag, layout });
      }
    }
    return images;
  }

  /** The names of the parts that these sets need directly. */
  defaultParts(sets: readonly PartSet[] = ["machines"]): string[] {
    return this.catalogue.filter((part) => part.wanted && sets.includes(part.set)).map((part) => part.name);
  }

  /** The missing parts and their dependencies, in build order. Dependencies of existing parts are not checked. */
  async missing(names: readonly string[]): Promise<Part[]> {
    const absent = new Set<string>();
    const visit = async (name: string): Promise<void> => {
      if (absent.has(name)) return;
      if ((await this.#lookUp(name)).state === "whole") return;
      absent.add(name);
      for (const need of this.part(name).needs) await visit(need);
    };
    for (const name of names) await visit(name);
    return this.catalogue.filter((part) => absent.has(part.name));
  }
}

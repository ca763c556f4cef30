import { availableParallelism } from "node:os";
import { dirname, relative } from "node:path";
import pMap from "p-map";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { isApp } from "../../../manifests/read/repository/apps.ts";
import { isFluxApp } from "../../../manifests/read/repository/flux.ts";
import { type BuiltObject, groupOf, nameOf } from "../../../manifests/read/repository/objects.ts";
import type { Root } from "../../../manifests/read/repository/roots.ts";
import { isBelow } from "../../../manifests/read/repository/source-files.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { sha256 } from "../../../support/sha256.ts";
import { sortKeys } from "../../../support/sort-keys.ts";
import { formatObject } from "../owner.ts";
import { AppliedObjects, toManifest } from "./applied.ts";
import type { Builder } from "./builder.ts";
import type { RenderedOwner } from "./rendered.ts";
import { assumeRoot, type Job, listAppTasks, listReleaseTasks, nameJob, type Task } from "./tasks.ts";

const PARALLEL_BUILDS = Math.min(availableParallelism(), 8);
/** A chart or an ApplicationSet can generate owners without end. */
const MAX_OWNERS = 5000;
const MAX_DEPTH = 20;

/** What the entries of both trees share. */
export interface Shared {
  /** Names of the owners that must be rendered exactly. */
  readonly needed: Set<string>;
  /** For `AppliedObjects`. */
  readonly managed: Set<string>;
  /** The sources that are certainly this repository. */
  readonly here: ReadonlySet<string>;
}

/** The roots in one folder of one tree, and all that they deploy. */
export class Entry {
  readonly folder: string;
  readonly isLeftOver: boolean;
  owners: readonly RenderedOwner[] = [];
  readonly #roots: readonly BuiltObject[];
  readonly #builder: Builder;
  readonly #shared: Shared;
  readonly #rendered = new Map<string, RenderedOwner>();
  readonly #applied: AppliedObjects;
  readonly #tasks = new WeakMap<BuiltObject, { version: number; tasks: readonly Task[] }>();
  readonly #results = new WeakMap<Task, RenderedOwner>();

  constructor(roots: readonly Root[], builder: Builder, shared: Shared) {
    this.#roots = roots.map(({ object }) => object);
    this.folder = relative(builder.files.root, dirname(this.#roots[0]?.file ?? "")) || ".";
    this.isLeftOver = roots.every(({ isLeftOver }) => isLeftOver);
    this.#builder = builder;
    this.#shared = shared;
    this.#applied = new AppliedObjects(builder.apps, shared.managed);
  }

  isDeployedBy(other: Entry): boolean {
    const isApplied = ({ file, line, isFromChart }: BuiltObject) =>
      isFromChart !== true &&
      other.owners.some(({ built }) => built.some((one) => one.file === file && one.line === line));
    // If Flux's own Kustomization picks files from this folder, or lies below it, the other files are disabled.
    if (this.#lacksSync() && !other.isLeftOver && !other.#lacksSync() && other.#roots.every(isFluxApp))
      return this.#roots.some(isApplied) || isBelow(other.folder, this.folder);
    return (this.isLeftOver || !other.isLeftOver) && this.#roots.every(isApplied);
  }

  #lacksSync(): boolean {
    const { folders } = this.#builder.apps;
    return (
      !this.isLeftOver &&
      this.#roots.every(
        (root) =>
          root.body["kind"] === "Kustomization" &&
          !folders.get(root)?.some((folder) => isBelow(root.file, folder)),
      )
    );
  }

  /**
   * Follows the roots, level by level. An owner may refer to an object of a later one, which the next call then knows.
   * @returns whether any owner differs from the last call's
   */
  async render(): Promise<boolean> {
    const owners = new Map<string, RenderedOwner>();
    const started = new Set<string>();
    const releases: Job[] = [];
    let tasks = await this.#listRootTasks();
    while (tasks.length > 0) {
      // An owner may apply itself, as after `flux bootstrap`.
      const level = tasks.flatMap((task) => {
        const manifest = this.#results.get(task)?.manifest ?? this.#toManifest(task.object);
        if (manifest === undefined || started.has(formatObject(manifest))) return [];
        started.add(formatObject(manifest));
        return [{ task, manifest }];
      });
      assertWithinLimits(started.size, level[0]?.task.parents.length ?? 0);
      const rendered = await pMap(
        level,
        async ({ task, manifest }) => {
          const owner = this.#reuse(this.#results.get(task)) ?? (await this.#renderOwner(task, manifest));
          this.#results.set(task, owner);
          return owner;
        },
        { concurrency: PARALLEL_BUILDS },
      );
      const jobs = rendered.flatMap((owner) => {
        const { name, built, objects, parents, destination, files } = owner;
        owners.set(name, owner);
        this.#applied.add(objects);
        return built.map((object) => ({ object, parents: [...parents, name], destination, files }));
      });
      releases.push(
        ...jobs.filter(({ object }) => groupOf(object) === "helm.toolkit.fluxcd.io" && !isApp(object)),
      );
      tasks = await this.#listTasks(jobs.filter(({ object }) => isApp(object)));
      if (tasks.every((task) => started.has(nameJob(task))))
        tasks = await this.#listTasks(releases.splice(0));
    }
    const last = this.owners;
    this.owners = [...owners.values()];
    this.#applied.retain(this.owners.flatMap(({ objects }) => objects));
    return last.length !== owners.size || this.owners.some((owner, index) => owner !== last[index]);
  }

  /** `flux bootstrap` and its alternatives apply the folder with the first Kustomizations, and prune. */
  async #listRootTasks(): Promise<readonly Task[]> {
    const start = { parents: [], destination: "" };
    const [first] = this.#roots;
    if (first === undefined || !this.#lacksSync())
      return this.#listTasks(this.#roots.map((object) => ({ ...start, object })));
    return [assumeRoot(this.#builder, first, this.folder)];
  }

  #reuse(owner: RenderedOwner | undefined): RenderedOwner | undefined {
    return owner?.isDraft === true && this.#shared.needed.has(owner.name) ? undefined : owner;
  }

  async #renderOwner(task: Task, manifest: Manifest, isUpgrade = false): Promise<RenderedOwner> {
    const { object, generator, parents, destination, variables, revision = "" } = task;
    const name = formatObject(manifest);
    const isNeeded = this.#shared.needed.has(name);
    const values = [...(variables?.values ?? [])];
    const own = JSON.stringify([
      sortKeys(object.body),
      parents,
      destination,
      revision,
      variables?.sources,
      generator && nameOf(generator),
    ]);
    const id = own + JSON.stringify([values, task.context, isUpgrade]);
    const known = this.#reuse(this.#rendered.get(id));
    if (known !== undefined) return known;
    const plans = await task.plan();
    const outputs = await Promise.all(plans.map((plan) => plan.render(isNeeded, isUpgrade)));
    const inputs = own + plans.map((plan) => plan.inputs).join("\0");
    const built = outputs.flatMap((output) => output.built);
    const releases = plans.flatMap((plan) => plan.releases);
    const [release] = manifest.kind === "HelmRelease" ? releases : [];
    const chartName = outputs[0]?.chartName;
    const owner: RenderedOwner = {
      name,
      manifest,
      parents,
      destination,
      revision,
      variables,
      built,
      releases,
      generator: generator && this.#toManifest(generator),
      release: release && (chartName === undefined ? release : { ...release, chartName }),
      key: sha256(inputs + JSON.stringify(values.filter(([key]) => inputs.includes(key)))),
      objects: built.flatMap((one) => this.#toManifest(one, manifest) ?? []),
      hooks: outputs.flatMap((output) => output.hooks ?? []),
      files: plans.flatMap((plan) => plan.files),
      omissions: outputs.flatMap((output) => output.omissions),
      problems: outputs.flatMap((output) => output.problems),
      doubts: outputs.flatMap((output) => output.doubts),
      isDraft: outputs.some((output) => output.isDraft),
      gaps: [],
      renderUpgrade: () => this.#renderOwner(task, manifest, true),
    };
    this.#rendered.set(id, owner);
    return owner;
  }

  async #listTasks(jobs: readonly Job[]): Promise<readonly Task[]> {
    return (await pMap(jobs, (job) => this.#listJobTasks(job), { concurrency: 1 })).flat();
  }

  async #listJobTasks(job: Job): Promise<readonly Task[]> {
    const { version } = this.#applied;
    const known = this.#tasks.get(job.object);
    if (known?.version === version) return known.tasks;
    const scope = { builder: this.#builder, applied: this.#applied, here: this.#shared.here };
    const tasks = isApp(job.object) ? listAppTasks(job, scope) : await listReleaseTasks(job, scope);
    this.#tasks.set(job.object, { version, tasks });
    return tasks;
  }

  #toManifest(object: BuiltObject, appliedBy?: Manifest): Manifest | undefined {
    return toManifest(object, this.#builder.files.place(object.file, object.line), appliedBy);
  }
}

function assertWithinLimits(count: number, depth: number): void {
  if (count <= MAX_OWNERS && depth <= MAX_DEPTH) return;
  throw new CastleError("command/usage", {
    message: `A cluster has more than ${MAX_OWNERS} Kustomizations, releases, and Applications, or more than ${MAX_DEPTH} levels of them`,
    hint: "check whether a chart or an ApplicationSet generates itself",
  });
}

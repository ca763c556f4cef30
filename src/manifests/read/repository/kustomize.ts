import type { Charts } from "../charts/release.ts";
import type { App } from "./app.ts";
import type { Build, BuildProblem } from "./build.ts";
import { buildWithoutProgram } from "./fallback.ts";
import {
  type Entry,
  FIELDS,
  type KustomizationTree,
  listEntries,
  readObjects,
  readPatches,
} from "./kustomization.ts";
import { describeError, findCause } from "./kustomize-errors.ts";
import { EMPTY_SCHEMA, type KustomizeProgram } from "./kustomize-program.ts";
import { type BuiltObject, copyFields, nameOf } from "./objects.ts";
import { locateObjects, trackChanges } from "./origins.ts";
import { selects } from "./patches.ts";
import type { SourceFiles } from "./source-files.ts";
import { asMapping, listLeaves, asText } from "../../../spec/config-tree.ts";

const NO_TARGET =
  /no matches for|no resource matches|cannot merge or replace|nothing selected|does not match a config|cannot be mapped/;
/** Errors that an omitted patch or plugin cannot have caused. */
const INVALID_FILE = /invalid Kustomization|yaml: |missing (?:kind|metadata)|expected kind/;

/** Builds with the real kustomize, or with the fallback if there is none. */
export class Kustomize {
  /** A build was needed and no program was available. */
  usedFallback = false;
  readonly #files: SourceFiles;
  readonly #charts: Charts | undefined;
  readonly #program: KustomizeProgram | undefined;

  constructor(
    files: SourceFiles,
    program?: KustomizeProgram,
    { charts }: { charts?: Charts | undefined } = {},
  ) {
    this.#files = files;
    this.#program = program;
    this.#charts = charts;
  }

  /** castle renders `helmCharts` itself, so that kustomize starts no program. */
  async build(tree: KustomizationTree): Promise<Build> {
    const [charts, program] = [this.#charts, this.#program];
    if (tree.charts.length === 0 || charts === undefined || (await program?.select()) === undefined)
      return this.#buildLoaded(tree);
    const rendered = await Promise.all(
      tree.charts.map(async ({ use, at, unseen }) => {
        const chart = await charts.render(await charts.describe(use, this.#files));
        if ("failure" in chart) return { at, unseen: { ...unseen, reason: chart.failure } };
        return { at, file: program?.writeObjects([...chart.crds, ...chart.objects]) };
      }),
    );
    const inflated = tree.inflate(rendered.map(({ file }) => file));
    const { objects, problems, unseen } = await this.#buildLoaded(inflated);
    return {
      objects: objects.map((object) => {
        const at = rendered.find(({ file }) => file === object.file)?.at;
        return at === undefined
          ? object
          : Object.assign(object, { file: at.file, line: this.#files.lineOf(at) });
      }),
      problems,
      unseen: [
        ...unseen.filter((one) => !inflated.charts.some((chart) => chart.unseen === one)),
        ...rendered.flatMap((one) => one.unseen ?? []),
      ],
    };
  }

  /** Argo CD applies a chart's output like any other objects. */
  async buildChart(app: App, { use, unseen }: NonNullable<App["chart"]>): Promise<Build> {
    const chart =
      app.hasPlugin === true
        ? { failure: "castle does not run Argo CD's plugins" }
        : await this.#charts?.render(await this.#charts.describe(use, this.#files));
    if (chart === undefined || "failure" in chart)
      return { objects: [], problems: [], unseen: [{ ...unseen, ...(chart && { reason: chart.failure }) }] };
    const { file, line } = app.origin;
    const objects = [...chart.crds, ...chart.objects].map((body) => ({
      body: copyFields(body),
      file,
      line,
      formerly: [],
    }));
    return { objects, problems: [], unseen: [] };
  }

  async #buildLoaded(tree: KustomizationTree): Promise<Build> {
    const name = await this.#program?.select();
    if (name === undefined) this.usedFallback = true;
    const { objects, problems } =
      this.#program === undefined || name === undefined
        ? buildWithoutProgram(this.#files, tree)
        : await this.#run(this.#program, name, tree);
    trackChanges(this.#files, listEntries(tree.root), objects);
    if (tree.isUncertain) for (const object of objects) object.isUncertain = true;
    return { objects, problems: [...tree.problems, ...problems], unseen: tree.unseen };
  }

  async #run(
    program: KustomizeProgram,
    name: string,
    tree: KustomizationTree,
  ): Promise<Omit<Build, "unseen">> {
    const files = this.#files;
    const all = listEntries(tree.root);
    const sources = all.flatMap((entry) => readObjects(files, entry));
    const problems: BuildProblem[] = [];
    // After a failure, the fallback still finds the objects and the apps that they lead to.
    const fail = (...last: readonly BuildProblem[]) => ({
      ...buildWithoutProgram(files, tree),
      problems: [...problems, ...last],
    });
    const file = files.kustomizationOf(tree.root.folder) ?? tree.root.folder;
    const top = files.place(file, 1);
    let entries = all.filter((entry) => !targetsOmitted(files, entry, sources));
    const canSkipSchema = entries.length > 0 && !entries.some((entry) => needsSchema(files, entry, sources));
    const root = canSkipSchema
      ? { ...tree.root, header: { ...tree.root.header, openapi: EMPTY_SCHEMA } }
      : tree.root;
    let isUncertain = tree.isUncertain;
    for (;;) {
      const outcome = await program.build(root, entries);
      if ("output" in outcome) {
        const objects = locateObjects(outcome.output, sources, file);
        return { objects: objects.map((object) => ({ ...object, isUncertain })), problems };
      }
      if ("failure" in outcome) {
        return fail({ place: top, message: `cannot be built: ${name} ${outcome.failure}`, unread: true });
      }
      const cause = findCause(outcome.error);
      if (isUncertain && !INVALID_FILE.test(cause)) return fail();
      const entry = await bisect(entries, async (some) => {
        const result = await program.build(root, some);
        return "error" in result && findCause(result.error) === cause;
      });
      entries = entries.filter((other) => other !== entry);
      if (entry?.mayLackTarget === true && NO_TARGET.test(cause)) {
        isUncertain ||=
          /^(?:replacements|transformers)$/.test(entry.field) || readPatches(files, entry).length > 1;
        continue;
      }
      const problem = { place: top, ...describeError(files, cause, entry, all), program: name };
      problems.push(problem);
      // Flux drops an unknown field and continues.
      if (problem.isTolerated !== true || FIELDS.includes(entry?.field ?? "")) return fail();
    }
  }
}

/** Finds the entry that causes an error. kustomize's messages rarely name a file, and almost never a line. */
async function bisect(
  entries: readonly Entry[],
  fails: (some: readonly Entry[]) => Promise<boolean>,
): Promise<Entry | undefined> {
  let [good, bad] = [-1, entries.length];
  while (bad - good > 1) {
    const middle = Math.floor((good + bad) / 2);
    if (await fails(entries.slice(0, middle))) bad = middle;
    else good = middle;
  }
  return entries[bad - 1];
}

/** Recognizes most patches for a remote base or chart in advance, which saves a bisection for each. */
function targetsOmitted(files: SourceFiles, entry: Entry, sources: readonly BuiltObject[]): boolean {
  if (entry.mayLackTarget !== true || "target" in asMapping(entry.value)) return false;
  const isForeign = ({ body }: { readonly body: unknown }) => {
    const { kind, metadata } = asMapping(body);
    const name = asText(asMapping(metadata)["name"]);
    return name !== "" && !sources.some((one) => one.body["kind"] === kind && name.includes(nameOf(one)));
  };
  const patches = readPatches(files, entry);
  return patches.length > 0 && patches.every(isForeign);
}

/**
 * kustomize loads the Kubernetes schema for every strategic merge, which takes most of a build's time. The schema only
 * affects built-in kinds, and many Flux repositories patch a HelmRelease in every build.
 */
function needsSchema(files: SourceFiles, entry: Entry, sources: readonly BuiltObject[]): boolean {
  if (entry.field === "openapi" || entry.isPlugin === true) return true;
  if (!entry.field.endsWith("Generator") && entry.files.some((file) => files.yaml(file).problems.length > 0))
    return true;
  const patches = readPatches(files, entry);
  if (patches.length === 0) return entry.field.startsWith("patches");
  return patches.some(({ body }) => {
    if (Array.isArray(body)) return body.some((operation) => asMapping(operation)["path"] === "/kind");
    const { kind } = asMapping(asMapping(entry.value)["target"] ?? body);
    const bodies = [body, ...sources.filter((one) => selects({ kind }, one)).map((one) => one.body)];
    return listLeaves(bodies).some(
      ({ path, value }) => path.at(-1) === "apiVersion" && /^[^.]*$|\.k8s\.io\//.test(asText(value)),
    );
  });
}

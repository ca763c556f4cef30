import { randomUUID } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { parseDocument } from "yaml";
import { memoize } from "../../../support/memoize.ts";
import { sha256 } from "../../../support/sha256.ts";
import { readDocuments } from "../objects/yaml-documents.ts";
import type { KustomizeProgram } from "../repository/kustomize-program.ts";
import type { Fields } from "../repository/objects.ts";
import { ChartBuilder, packChart } from "./archive.ts";
import type { ChartDownloads, DownloadSettings } from "./downloads.ts";
import { isSchemaError, translateError } from "./helm-errors.ts";
import { HelmProgram, type HelmSettings } from "./helm-program.ts";
import { searchIgnoredValues, type ValuesTrial } from "./ignored-values.ts";
import {
  ChartError,
  type ChartFiles,
  type ChartSource,
  type ReleaseInputs,
  toFailure,
  unwrap,
} from "./inputs.ts";
import { identifySource, listDependencies, readChartFile } from "./local-chart.ts";
import { listObjects, postRender, sortObjects, splitOutput } from "./post-render.ts";
import type { RenderedChart } from "./release.ts";
import {
  isRandom,
  maskRandom,
  mayDependOnLookup,
  prepareChart,
  TRAPPED_LOOKUP,
  type Variant,
} from "./templates.ts";
import { ENCRYPTED, replaceEncrypted, resolveLayers } from "./values.ts";
import { asMapping, asText, mergeValues } from "../../../spec/config-tree.ts";

export interface ChartSettings extends HelmSettings, DownloadSettings {
  readonly kustomize: KustomizeProgram;
}

/** A release whose chart is available locally. */
interface Loaded {
  readonly inputs: ReleaseInputs;
  readonly files: ChartFiles;
  readonly values: Fields;
  readonly lacksValues: boolean;
}

/** Fetches charts and runs Helm on them. Its methods throw ChartError and CastleError. */
export class ChartRenderer {
  readonly #settings: ChartSettings;
  readonly #folder: string;
  readonly #helm: HelmProgram;
  readonly #charts = new Map<string, Promise<ChartFiles>>();
  readonly #archives = new WeakMap<ChartFiles, Map<string, Promise<string>>>();
  readonly #random = new WeakMap<ChartFiles, boolean>();
  /** The objects before post-rendering, and whether two runs gave the same. */
  readonly #results = new WeakMap<
    ReleaseInputs,
    { objects: readonly Fields[] | undefined; isStable: boolean }
  >();
  #downloads: Promise<ChartDownloads> | undefined;

  /** @param folder a private folder for temporary files */
  constructor(settings: ChartSettings, folder: string) {
    this.#settings = settings;
    this.#folder = folder;
    this.#helm = new HelmProgram(settings, folder);
  }

  async render(inputs: ReleaseInputs): Promise<RenderedChart> {
    const loaded = await this.#load(inputs);
    const { files, values, lacksValues } = loaded;
    const first = await this.#run(loaded, { trapsLookup: true, skipsSchema: inputs.skipsSchema === true });
    const mayDiffer =
      isRandom(JSON.stringify(values)) ||
      memoize(this.#random, files, () =>
        [...files].some(([path, content]) => !path.endsWith(".md") && isRandom(content.toString("latin1"))),
      );
    const second = mayDiffer ? await this.#run(loaded, first.variant) : first;
    const usesLookup = !first.variant.trapsLookup;
    const objects = await this.#readObjects(inputs, first.output, second.output).catch((error: unknown) => {
      // The target of a patch may exist only with what the cluster knows.
      throw lacksValues || usesLookup ? new ChartError(toFailure(error).failure) : error;
    });
    this.#results.set(inputs, {
      objects: (inputs.postRenderers ?? []).length === 0 ? objects : undefined,
      isStable: first.output === second.output,
    });
    return {
      ...sortObjects(structuredClone(objects), inputs),
      crds: listObjects(readDocuments(splitOutput(first.output).crds)),
      chartName: asText(readChartFile(files)["name"]),
      doubts: usesLookup ? ["the chart uses lookup to read objects from the cluster"] : [],
      lacksValues,
    };
  }

  /** Undefined if the chart treats an upgrade like an installation. */
  async renderUpgrade(inputs: ReleaseInputs): Promise<RenderedChart | undefined> {
    const { files, values } = await this.#load(inputs);
    const texts = [JSON.stringify(values), ...files.values()];
    if (!texts.some((text) => text.includes("IsUpgrade") || text.includes("IsInstall"))) return undefined;
    return this.render({ ...inputs, isUpgrade: true });
  }

  /** Both releases must have been rendered. */
  async findIgnoredValues(
    before: ReleaseInputs,
    after: ReleaseInputs,
    onLimit?: () => void,
  ): Promise<readonly string[]> {
    const [old, current] = await Promise.all([this.#load(before), this.#load(after)]);
    const [one, other] = [old, current].map(({ files }) =>
      [...files].filter(([path]) => !/^values[^/]*\.ya?ml$/.test(path)),
    );
    return searchIgnoredValues(
      this.#openTrial(old),
      this.#openTrial(current),
      isDeepStrictEqual(one, other),
      onLimit,
    );
  }

  async packageChart(inputs: ReleaseInputs): Promise<string> {
    const { files } = await this.#load({ ...inputs, layers: [] });
    if (inputs.tracksRevision !== true) return this.#write(files);
    const revision = sha256(packChart(files)).slice(0, 12);
    const chart = parseDocument(String(files.get("Chart.yaml")), { uniqueKeys: false });
    chart.set("version", asText(inputs.version).replace(/\+.*|$/, `+${revision}`));
    return this.#write(new Map(files).set("Chart.yaml", Buffer.from(String(chart))));
  }

  #openTrial(loaded: Loaded): ValuesTrial {
    const known = this.#results.get(loaded.inputs);
    const inputs = { ...loaded.inputs, postRenderers: [], skipsCrds: true };
    const own = mergeValues(readOwnDefaults(loaded), loaded.values);
    const render = async (values: Fields) => {
      if (known?.objects !== undefined && isDeepStrictEqual(values, own)) return known.objects;
      const run = () => this.#run({ ...loaded, inputs, values }, { trapsLookup: false, skipsSchema: true });
      const first = await run();
      return this.#readObjects(inputs, first.output, (known?.isStable === true ? first : await run()).output);
    };
    return {
      values: own,
      render: (values) => render(values).catch((error: unknown) => void toFailure(error)),
    };
  }

  async #readObjects(inputs: ReleaseInputs, first: string, second: string): Promise<readonly Fields[]> {
    const read = (output: string) =>
      postRender(splitOutput(output).templates, inputs, this.#settings.kustomize, this.#folder);
    const objects = await read(first);
    const others = first === second ? objects : await read(second);
    if (objects.length !== others.length) throw new ChartError("the chart renders other objects each time");
    return objects.map((body, at) => asMapping(maskRandom(body, others[at])));
  }

  /** Runs Helm again if the chart calls `lookup`, or if its schema rejects only what castle cannot know. */
  async #run(loaded: Loaded, variant: Variant): Promise<{ output: string; variant: Variant }> {
    const { files, inputs, values } = loaded;
    const archives = memoize(this.#archives, files, () => new Map());
    const archive = await memoize(archives, JSON.stringify(variant), () =>
      this.#write(prepareChart(files, variant)),
    );
    const outcome = await this.#helm.template(archive, inputs, values);
    if ("output" in outcome) return { ...outcome, variant };
    if (variant.trapsLookup && outcome.error.includes(TRAPPED_LOOKUP))
      return this.#run(loaded, { ...variant, trapsLookup: false });
    const error = translateError(outcome.error, {
      ...loaded,
      usesLookup: !variant.trapsLookup && mayDependOnLookup(files, outcome.error),
      hasSecrets: inputs.secrets.length > 0,
      defaults: "files" in inputs.source ? readChartFile(files, "values.yaml") : {},
    });
    if (error.isRejected || variant.skipsSchema || !isSchemaError(outcome.error)) throw error;
    return this.#run(loaded, { ...variant, skipsSchema: true });
  }

  async #load(inputs: ReleaseInputs): Promise<Loaded> {
    const { source, layers, defaults = [] } = inputs;
    let files = await this.#fetch(unwrap(source));
    const replaced = resolveLayers(defaults, files);
    if (Object.keys(replaced).length > 0)
      files = new Map(files).set("values.yaml", Buffer.from(JSON.stringify(replaced)));
    const values = resolveLayers(layers, files);
    const lacksValues = inputs.lacksValues === true || JSON.stringify(values).includes(ENCRYPTED);
    return { inputs, files, values: replaceEncrypted(values), lacksValues };
  }

  #fetch(source: ChartSource): Promise<ChartFiles> {
    return memoize(this.#charts, identifySource(source), async () => {
      if ("url" in source) {
        this.#downloads ??= import("./downloads.ts").then(
          ({ ChartDownloads }) => new ChartDownloads(this.#settings),
        );
        return (await this.#downloads).load(source, join(this.#folder, randomUUID()));
      }
      const builder = new ChartBuilder();
      // Several aliases of a dependency share one copy.
      const dependencies = new Set(
        await Promise.all(source.dependencies.map(async (one) => this.#fetch(unwrap(one)))),
      );
      for (const [index, files] of [source.files, ...dependencies].entries()) {
        for (const [path, content] of files) {
          builder.reserve(content.length);
          await builder.add(index === 0 ? path : `charts/dependency-${index}/${path}`, content);
        }
      }
      return builder.files;
    });
  }

  async #write(files: ChartFiles): Promise<string> {
    const file = join(this.#folder, `${randomUUID()}.tgz`);
    await writeFile(file, packChart(files), { mode: 0o600 });
    return file;
  }
}

/** The owner's settings that are among the chart's defaults: `valuesFiles`, and a wrapper chart's values for its dependencies. */
function readOwnDefaults({ inputs, files }: Loaded): Fields {
  if (!("files" in inputs.source)) return {};
  const shipped = readChartFile(inputs.source.files, "values.yaml");
  const names = new Set(listDependencies(files).map(({ alias, name }) => alias ?? name));
  return Object.fromEntries(
    Object.entries(readChartFile(files, "values.yaml")).filter(
      ([key, value]) => names.has(key) || !isDeepStrictEqual(value, shipped[key]),
    ),
  );
}

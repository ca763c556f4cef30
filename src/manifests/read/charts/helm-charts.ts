import { CastleError } from "../../../support/errors/castle-error.ts";
import { memoize } from "../../../support/memoize.ts";
import { openScratch, type ScratchFolder } from "../../../support/scratch-folder.ts";
import { sha256 } from "../../../support/sha256.ts";
import { sortKeys } from "../../../support/sort-keys.ts";
import type { SourceFiles } from "../repository/source-files.ts";
import { readArgoRelease } from "./argo-release.ts";
import { ChartRenderer, type ChartSettings } from "./chart-renderer.ts";
import { readFluxRelease } from "./flux-release.ts";
import { type ReleaseInputs, toFailure } from "./inputs.ts";
import { readKustomizeRelease } from "./kustomize-release.ts";
import { identifySource } from "./local-chart.ts";
import type { ChartFailure, Charts, ChartUse, Release, RenderedChart } from "./release.ts";

/** Renders charts with `helm template`. Calls may overlap: it limits how many programs and downloads run at a time. */
export class HelmCharts implements Charts {
  readonly #settings: ChartSettings;
  readonly #inputs = new Map<string, ReleaseInputs>();
  readonly #renders = new Map<string, Promise<RenderedChart | ChartFailure>>();
  #scratch: ScratchFolder | undefined;
  #renderer: Promise<ChartRenderer> | undefined;

  constructor(settings: ChartSettings) {
    this.#settings = settings;
  }

  async describe(use: ChartUse, files: SourceFiles): Promise<Release> {
    const inputs = await readInputs(use, files);
    const key = sha256(JSON.stringify(sortKeys({ ...inputs, source: identifySource(inputs.source) })));
    const { name, namespace, storageNamespace, chart, version, secrets, hidden } = memoize(
      this.#inputs,
      key,
      () => inputs,
    );
    return { name, namespace, storageNamespace, chart, version, secrets, hidden, key };
  }

  render(release: Release, isUpgrade = false): Promise<RenderedChart | ChartFailure> {
    if (isUpgrade)
      return memoize(this.#renders, `upgrade ${release.key}`, () => this.#renderUpgrade(release));
    return memoize(this.#renders, release.key, () =>
      this.#open()
        .then((renderer) => renderer.render(this.#find(release)))
        .catch(toFailure),
    );
  }

  async #renderUpgrade(release: Release): Promise<RenderedChart | ChartFailure> {
    const upgraded = await (await this.#open()).renderUpgrade(this.#find(release)).catch(toFailure);
    if (upgraded !== undefined && !("failure" in upgraded && !upgraded.isRejected)) return upgraded;
    // A chart that looks up its old passwords cannot be upgraded without a cluster.
    const chart = await this.render(release);
    if (upgraded === undefined || "failure" in chart) return chart;
    return {
      ...chart,
      doubts: [...chart.doubts, `an upgrade may fail, as it does without a cluster: ${upgraded.failure}`],
    };
  }

  async findIgnoredValues(before: Release, after: Release, onLimit?: () => void): Promise<readonly string[]> {
    const [old, current] = [this.#find(before), this.#find(after)];
    if (old === current) return [];
    const results = await Promise.all([this.render(before), this.render(after)]);
    return results.some((one) => "failure" in one)
      ? []
      : (await this.#open()).findIgnoredValues(old, current, onLimit);
  }

  /**
   * The path of an archive with the chart's dependencies, and with `valuesFiles` as its defaults. It exists until `close`.
   * @throws CastleError kubernetes/helm-failed
   */
  async packageChart(release: Release): Promise<string> {
    const result = await (await this.#open()).packageChart(this.#find(release)).catch(toFailure);
    if (typeof result === "string") return result;
    throw new CastleError("kubernetes/helm-failed", {
      message: `the chart of ${release.namespace}/${release.name} cannot be packaged: ${result.failure}`,
      hint: "check the chart's source, then run the command again",
    });
  }

  async close(): Promise<void> {
    await this.#renderer?.catch(() => undefined);
    await this.#scratch?.remove();
  }

  #open(): Promise<ChartRenderer> {
    this.#renderer ??= openScratch("charts").then((scratch) => {
      this.#scratch = scratch;
      return new ChartRenderer(this.#settings, scratch.path);
    });
    return this.#renderer;
  }

  #find({ key }: Release): ReleaseInputs {
    const inputs = this.#inputs.get(key);
    if (inputs === undefined) throw new Error("describe() must be called first");
    return inputs;
  }
}

function readInputs(use: ChartUse, files: SourceFiles): Promise<ReleaseInputs> {
  if (use.kind === "flux") return readFluxRelease(use.release, use.objects, files);
  return use.kind === "argo"
    ? readArgoRelease(use.application, use.source, files)
    : readKustomizeRelease(use, files);
}

import { APPS } from "../../platform/app-names.ts";
import type { Charts } from "../charts/release.ts";
import type { RuleFinding } from "../finding.ts";
import { selectValues } from "../objects/fields.ts";
import { isSuspended } from "../objects/flux-objects.ts";
import type { UnseenObjects } from "../objects/input.ts";
import { type Manifest, manifestOf, objectName } from "../objects/manifest.ts";
import { openCommand } from "../remedy.ts";
import type { App } from "./app.ts";
import type { Build } from "./build.ts";
import type { KustomizationTree } from "./kustomization.ts";
import type { KustomizeProgram } from "./kustomize-program.ts";
import { Kustomize } from "./kustomize.ts";
import type { Fields } from "./objects.ts";
import type { Cluster } from "./repository.ts";
import type { SourceFiles } from "./source-files.ts";

const LACKS_VALUES = { failure: "some of its values are encrypted or not in the files", isRejected: false };
const REMOTE = { failure: "it is installed in another cluster", isRejected: false };

/** Builds for the doctor, whose rules need to know every chart and whether it was rendered. */
export class ChartReader extends Kustomize {
  /** The names or paths of the charts that were tried. */
  readonly names: ReadonlySet<string>;
  readonly #files: SourceFiles;
  readonly #charts: Charts;
  /** The failures that the cluster would have too. */
  readonly #rejections: ReadonlySet<string>;

  constructor(files: SourceFiles, program: KustomizeProgram | undefined, helm: Charts) {
    const [names, rejections] = [new Set<string>(), new Set<string>()];
    const charts: Charts = {
      describe: helm.describe.bind(helm),
      findIgnoredValues: helm.findIgnoredValues.bind(helm),
      render: async (release) => {
        names.add(release.chart);
        const chart = await helm.render(release);
        if ("failure" in chart && chart.isRejected) rejections.add(chart.failure);
        return "failure" in chart || !chart.lacksValues ? chart : LACKS_VALUES;
      },
    };
    super(files, program, { charts });
    this.names = names;
    this.#files = files;
    this.#charts = charts;
    this.#rejections = rejections;
  }

  override async build(tree: KustomizationTree): Promise<Build> {
    return recordCharts(await super.build(tree), tree.charts);
  }

  override async buildChart(app: App, chart: NonNullable<App["chart"]>): Promise<Build> {
    return recordCharts(await super.buildChart(app, chart), [chart]);
  }

  /** Adds the objects of a cluster's HelmReleases. A source that the cluster lacks may be in one of `all`. */
  async addReleases(cluster: Cluster, all: readonly Cluster[]): Promise<Cluster> {
    const releases = cluster.manifests.filter(
      ({ apiVersion, kind, name }) =>
        kind === "HelmRelease" && apiVersion.startsWith("helm.toolkit.") && name !== APPS,
    );
    if (releases.length === 0) return cluster;
    const sources = all.flatMap(({ manifests }) =>
      manifests.filter(({ kind }) => kind.endsWith("Repository")),
    );
    const objects = [...sources, ...(cluster.roots ?? []), ...cluster.uncertain, ...cluster.manifests];
    const parts = [cluster, ...(await Promise.all(releases.map((one) => this.#renderRelease(one, objects))))];
    return {
      ...cluster,
      manifests: parts.flatMap(({ manifests }) => manifests),
      uncertain: parts.flatMap(({ uncertain }) => uncertain),
      unseen: parts.flatMap(({ unseen }) => unseen),
    };
  }

  /** Outside a whole repository, a parent that was not read may add the missing values. */
  diagnose({ manifests, unseen, isLeftOver }: Cluster): readonly RuleFinding[] {
    if (isLeftOver === true || this.#files.given !== this.#files.root) return [];
    return unseen.flatMap(({ source, origin, reason = "" }): RuleFinding | [] => {
      if (!this.#rejections.has(reason)) return [];
      const release = manifests.find((one) => one.origin === origin);
      if (release !== undefined && isSuspended(release)) return [];
      return {
        disease: "helm-release",
        severity: "warning",
        object: release === undefined ? source : objectName(release),
        message: "the chart cannot be rendered",
        evidence: [`${origin}: ${reason}`],
        fix: "correct the release's values, or the chart's version",
        command: openCommand(origin),
      };
    });
  }

  async #renderRelease(manifest: Manifest, objects: readonly Manifest[]): Promise<Cluster> {
    const { name, origin, body } = manifest;
    const release = await this.#charts.describe({ kind: "flux", release: manifest, objects }, this.#files);
    const chart =
      selectValues(body, "spec.kubeConfig").length > 0 ? REMOTE : await this.#charts.render(release);
    const entry = { source: `Helm chart ${name}`, namespace: release.namespace, origin };
    if ("failure" in chart)
      return { manifests: [], uncertain: [], unseen: [{ ...entry, reason: chart.failure }] };
    const read = (bodies: readonly Fields[]) =>
      bodies
        .flatMap((one) => manifestOf(one, origin) ?? [])
        .map((one) => Object.assign(one, { appliedBy: manifest }));
    return {
      manifests: read([...chart.objects, ...chart.hooks]),
      // Helm leaves an existing CRD as it is, so the cluster may have another version.
      uncertain: read(chart.crds),
      unseen: [{ ...entry, isRendered: true, secrets: release.secrets }],
    };
  }
}

/** A build lists only the charts that it could not render. */
function recordCharts(build: Build, charts: readonly { readonly unseen: UnseenObjects }[]): Build {
  const rendered = charts.flatMap(({ unseen }) =>
    build.unseen.some(({ source, origin }) => source === unseen.source && origin === unseen.origin)
      ? []
      : [{ ...unseen, isRendered: true }],
  );
  return { ...build, unseen: [...build.unseen, ...rendered] };
}

/** Names the charts that were not rendered, in one message for each reason. */
export function describeFailures(clusters: readonly Cluster[]): readonly string[] {
  const byReason = new Map<string, Set<string>>();
  for (const { source, origin, reason } of clusters.flatMap(({ unseen }) => unseen)) {
    if (reason === undefined) continue;
    byReason.set(reason, (byReason.get(reason) ?? new Set<string>()).add(`${origin}: ${source}`));
  }
  return [...byReason].map(([reason, charts]) => {
    if (charts.size === 1) return `${[...charts].join()} was not checked: ${reason}`;
    const names = new Set([...charts].map((chart) => chart.replace(/.*: Helm chart /, "")));
    return `${charts.size} Helm charts were not checked: ${reason} (${[...names].join(", ")})`;
  });
}
